"""ShareFetch and ShareAcknowledge get Kafka 4.3.1's responses, or the difference is listed."""

import json

import share_dialogue


def test_share_responses_equal_kafkas(start_cluster):
    expected = json.loads(share_dialogue.EXPECTED.read_text())
    for difference in json.loads(share_dialogue.DIFFERENCES.read_text()):
        for case, responses in difference["flotilla"].items():
            for step, response in responses.items():
                assert expected[case][int(step)] != response, f"{case}: not a difference"
                expected[case][int(step)] = response
    assert share_dialogue.transcript(start_cluster(1, *share_dialogue.SETTINGS).port) == expected
