// The assignment of a classic consumer group's member (net/schema/consumer_protocol.schema).

import { type Bytes, toEscaped } from "./bytes";

/** The group's leader writes these bytes, so malformed ones count as no assignment. */
export function decodeAssignment(data: Bytes): { topic: string; partition: number }[] {
  const view = new DataView(data.buffer, data.byteOffset, data.length);
  let position = 2; // after the version
  const advance = (size: number) => {
    position += size;
    return position - size;
  };
  const assigned = [];
  try {
    for (let topics = view.getInt32(advance(4)); topics > 0; topics--) {
      const start = advance(view.getUint16(advance(2)));
      const topic = toEscaped(data.subarray(start, position));
      for (let partitions = view.getInt32(advance(4)); partitions > 0; partitions--) {
        assigned.push({ topic, partition: view.getInt32(advance(4)) });
      }
    }
  } catch {
    return [];
  }
  return assigned;
}
