// The pages, in the order of the sidebar.

import type { FunctionComponent } from "preact";
import { BrokerPage } from "../pages/cluster/BrokerPage";
import { Brokers } from "../pages/cluster/Brokers";
import { Clients } from "../pages/cluster/Clients";
import { Moves } from "../pages/cluster/Moves";
import { Overview } from "../pages/cluster/Overview";
import { GroupPage } from "../pages/groups/GroupPage";
import { Groups } from "../pages/groups/Groups";
import { LinkPage } from "../pages/links/LinkPage";
import { Links } from "../pages/links/Links";
import { SubjectPage } from "../pages/schemas/SubjectPage";
import { Schemas } from "../pages/schemas/Subjects";
import { Acls } from "../pages/security/Acls";
import { Audit } from "../pages/security/Audit";
import { Quotas } from "../pages/security/Quotas";
import { RolePage, Roles } from "../pages/security/Roles";
import { Users } from "../pages/security/Users";
import { Transactions } from "../pages/Transactions";
import { TopicPage } from "../pages/topics/TopicPage";
import { Topics } from "../pages/topics/Topics";
import type { IconName } from "../ui/Icon";

interface Section {
  path: string;
  title: string;
  icon: IconName;
  /** Starts a new part of the sidebar. */
  heading?: string;
  Index: FunctionComponent;
  /** The page at `path/name/tab`. */
  Detail?: FunctionComponent<{ name: string; tab?: string }>;
}

export const SECTIONS: Section[] = [
  { path: "", title: "Overview", icon: "overview", Index: Overview },
  { path: "topics", title: "Topics", icon: "topics", Index: Topics, Detail: TopicPage },
  { path: "groups", title: "Groups", icon: "groups", Index: Groups, Detail: GroupPage },
  { path: "schemas", title: "Schemas", icon: "schemas", Index: Schemas, Detail: SubjectPage },
  { path: "transactions", title: "Transactions", icon: "transactions", Index: Transactions },
  {
    path: "brokers",
    title: "Brokers",
    icon: "brokers",
    heading: "Cluster",
    Index: Brokers,
    Detail: BrokerPage,
  },
  { path: "moves", title: "Moves", icon: "moves", Index: Moves },
  { path: "links", title: "Links", icon: "links", Index: Links, Detail: LinkPage },
  { path: "clients", title: "Clients", icon: "clients", Index: Clients },
  { path: "users", title: "Users", icon: "user", heading: "Security", Index: Users },
  { path: "roles", title: "Roles", icon: "roles", Index: Roles, Detail: RolePage },
  { path: "acls", title: "ACLs", icon: "lock", Index: Acls },
  { path: "quotas", title: "Quotas", icon: "quotas", Index: Quotas },
  { path: "audit", title: "Audit log", icon: "audit", Index: Audit },
];
