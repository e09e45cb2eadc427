// Brokers leave out what the user may not describe, so an empty list does not mean "none".

import type { ComponentChildren, ComponentProps } from "preact";
import { describesEvery } from "../api/session";
import { useQuery } from "../lib/query";
import { Empty } from "./status";

type Resource = Parameters<typeof describesEvery>[0];

/** True unless the user sees every resource of the type. False until the broker has responded. */
export const useMayBeHidden = (resource: Resource) =>
  useQuery(["describes-every", resource], () => describesEvery(resource)).data === false;

interface Props {
  icon: ComponentProps<typeof Empty>["icon"];
  title: string;
  resource: Resource;
  action?: ComponentProps<typeof Empty>["action"];
  children?: ComponentChildren;
}

export function NoneVisible({ title, resource, children, ...rest }: Props) {
  return useMayBeHidden(resource) ? (
    <Empty title={`${title} that you may see`} {...rest}>
      Each {resource} that your user may not describe is hidden.
    </Empty>
  ) : (
    <Empty title={title} {...rest}>
      {children}
    </Empty>
  );
}
