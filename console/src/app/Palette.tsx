// Jumps to a page, topic, group, subject or broker by a part of its name.

import { useState } from "preact/hooks";
import { useQuery } from "../lib/query";
import { link, navigate } from "../lib/router";
import { useCluster } from "../model/cluster";
import { useListing } from "../model/groups";
import { searchSubjects } from "../model/schemas";
import { useTopics } from "../model/topics";
import { closeDialog, Modal } from "../ui/Dialog";
import { Icon, type IconName } from "../ui/Icon";
import { Empty } from "../ui/status";
import { SECTIONS } from "./sections";

const SHOWN = 11;

/** The broker searches the subjects. There are none if its registry is off. */
function useSubjects(needle: string) {
  const load = async () => (needle ? searchSubjects(needle, SHOWN) : []);
  return useQuery(["subject search", needle], load, 0).data ?? [];
}

function useDestinations(needle: string) {
  const item = (kind: string, icon: IconName, name: string | number, title = String(name)) => ({
    kind,
    icon,
    title,
    path: [icon, name],
  });
  return [
    ...SECTIONS.map(({ title, icon, path }) => ({ kind: "Page", icon, title, path: [path] })),
    ...(useTopics().data ?? []).map(({ name }) => item("Topic", "topics", name)),
    ...(useListing().data?.groups ?? []).map(({ name }) => item("Group", "groups", name)),
    ...useSubjects(needle).map(({ subject }) => item("Subject", "schemas", subject)),
    ...(useCluster().data?.brokers ?? []).map(({ broker_id: id }) =>
      item("Broker", "brokers", id, `Broker ${id}`),
    ),
  ];
}

export function Palette() {
  const [{ text, selected }, setState] = useState({ text: "", selected: 0 });
  const needle = text.trim().toLowerCase();
  const found = useDestinations(needle)
    .filter(({ title }) => title.toLowerCase().includes(needle))
    .sort((a, b) => (needle ? a.title.length - b.title.length : 0))
    .slice(0, SHOWN);
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[event.key];
    if (step !== undefined && found.length > 0)
      setState({ text, selected: (selected + step) % found.length });
    else if (event.key === "Enter" && found[selected]) {
      closeDialog();
      navigate(link(found[selected].path));
    } else return;
    event.preventDefault();
  };
  return (
    <Modal label="Jump to" kind="palette">
      <input
        type="text"
        role="combobox"
        aria-label="Jump to"
        aria-expanded
        aria-controls="destinations"
        aria-activedescendant={`destination-${selected}`}
        placeholder="Jump to a topic, group, subject, broker or page"
        spellcheck={false}
        value={text}
        onInput={(event) => setState({ text: event.currentTarget.value, selected: 0 })}
        onKeyDown={onKeyDown}
      />
      <div id="destinations" role="listbox" aria-label="Destinations">
        {found.map(({ kind, icon, title, path }, i) => (
          <a
            key={link(path)}
            id={`destination-${i}`}
            role="option"
            aria-selected={i === selected}
            href={link(path)}
            onClick={closeDialog}
          >
            <Icon name={icon} />
            {title}
            <small>{kind}</small>
          </a>
        ))}
      </div>
      {found.length === 0 && <Empty icon="search" title="Nothing has that name" />}
    </Modal>
  );
}
