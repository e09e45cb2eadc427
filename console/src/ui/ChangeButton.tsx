import type { VNode } from "preact";
import { missing, type Need } from "../api/permissions";
import { isAllowed } from "../api/session";
import { useQuery } from "../lib/query";
import { Button, type ButtonProps } from "./controls";
import { openDialog } from "./Dialog";

const RECHECK_MS = 30_000;

/** Opens the dialog of a change. It is locked once the broker reports a missing permission. */
export function ChangeButton({
  needs,
  dialog,
  ...button
}: ButtonProps & { needs: Need[]; dialog: VNode }) {
  const allowed = useQuery(
    ["permissions", needs],
    () => Promise.all(needs.map(isAllowed)),
    RECHECK_MS,
  ).data;
  const lacking = needs.find((_, i) => allowed?.[i] === false);
  const lock =
    lacking && ({ icon: "lock", disabled: true, tooltip: `${missing(lacking)}.` } as const);
  return <Button {...button} {...lock} onClick={() => openDialog(dialog)} />;
}
