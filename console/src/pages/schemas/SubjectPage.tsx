// A subject and its versions.

import { useState } from "preact/hooks";
import { count, UNKNOWN, words } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { link, useParam } from "../../lib/router";
import {
  formatName,
  isRegistryOff,
  isUnknownSubject,
  loadSubject,
  loadVersion,
  referencedSubject,
  type Subject,
  type Version,
} from "../../model/schemas";
import { Card, Page, Stat, Stats } from "../../ui/layout";
import { Empty, Loaded } from "../../ui/status";
import { type Column, Pager, Table } from "../../ui/Table";
import { RegisterVersion } from "./Register";
import { RegistryOff } from "./Subjects";
import { VersionPanel } from "./VersionPanel";

/** Each row takes a request. */
const VERSIONS_PER_PAGE = 10;
const SHOWN_REFERENCES_MAX = 10;

function References({ version }: { version: Version }) {
  const all = version.references ?? [];
  if (all.length === 0) return <span class="muted">{UNKNOWN}</span>;
  return (
    <>
      {all.slice(0, SHOWN_REFERENCES_MAX).map((r) => (
        <div key={r.name}>
          <a
            class="name"
            title={r.name}
            href={link(["schemas", referencedSubject(version, r)], { version: r.version })}
          >
            {r.subject}, version {r.version}
          </a>
        </div>
      ))}
      {all.length > SHOWN_REFERENCES_MAX && (
        <small>and {count(all.length - SHOWN_REFERENCES_MAX)} more</small>
      )}
    </>
  );
}

function columns(subject: string, selected: number, view: string): Column<Version>[] {
  return [
    {
      title: "Version",
      cell: ({ version }) => (
        <a
          class="name"
          href={link(["schemas", subject], { version, view })}
          aria-current={version === selected}
        >
          Version {version}
        </a>
      ),
    },
    { title: "Schema id", cell: (v) => v.id, kind: "number" },
    { title: "Format", cell: (v) => formatName(v.schemaType) },
    { title: "References", cell: (v) => <References version={v} />, kind: "wrap" },
  ];
}

function Versions({
  subject: { name, versions },
  selected,
}: {
  subject: Subject;
  selected: number;
}) {
  const [view] = useParam("view");
  const pageOf = (index: number) => Math.floor(Math.max(index, 0) / VERSIONS_PER_PAGE);
  const [wanted, setPage] = useState(pageOf(versions.indexOf(selected)));
  const last = pageOf(versions.length - 1);
  const page = Math.min(wanted, last);
  const first = page * VERSIONS_PER_PAGE;
  const shown = versions.slice(first, first + VERSIONS_PER_PAGE);
  const query = useQuery(
    ["versions", name, shown],
    () => Promise.all(shown.map((version) => loadVersion(name, version))),
    0,
  );
  return (
    <Card title="Versions">
      <Loaded query={query}>
        {(rows) => (
          <Table rows={rows} rowKey={(v) => v.version} columns={columns(name, selected, view)} />
        )}
      </Loaded>
      {last > 0 && (
        <Pager page={page} hasNext={page < last} onPage={setPage}>
          {count(first + 1)}–{count(first + shown.length)} of {count(versions.length)}
        </Pager>
      )}
    </Card>
  );
}

function Details({ subject }: { subject: Subject }) {
  const { versions, compatibility, mode } = subject;
  const latest = versions[0] ?? 1;
  const selected = Number(useParam("version")[0]) || latest;
  return (
    <>
      <Stats>
        <Stat
          label="Versions"
          value={count(versions.length)}
          note={`the latest is version ${latest}`}
        />
        <Stat
          label="Compatibility"
          value={compatibility ? words(compatibility) : UNKNOWN}
          note="checked for each new version"
        />
        <Stat label="Mode" value={mode ? words(mode.replace(/^READ/, "READ-")) : UNKNOWN} />
      </Stats>
      <div class="subject">
        <Versions subject={subject} selected={selected} />
        <VersionPanel subject={subject} selected={selected} />
      </div>
    </>
  );
}

export function SubjectPage({ name }: { name: string }) {
  const query = useQuery(["subject", name], () => loadSubject(name));
  const content = () => {
    if (isRegistryOff(query.error)) return <RegistryOff />;
    if (isUnknownSubject(query.error))
      return (
        <Empty icon="schemas" title="This subject does not exist">
          It may have been deleted.
        </Empty>
      );
    return <Loaded query={query}>{(subject) => <Details subject={subject} />}</Loaded>;
  };
  const latest = query.data?.versions[0];
  return (
    <Page
      title={name}
      parent="Schemas"
      actions={latest !== undefined && <RegisterVersion name={name} latest={latest} />}
    >
      {content()}
    </Page>
  );
}
