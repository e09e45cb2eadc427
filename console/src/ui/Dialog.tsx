// Modal dialogs and confirmations. The browser's <dialog> handles focus and the Escape key.

import { type ComponentChildren, createContext, type VNode } from "preact";
import { useContext, useLayoutEffect, useRef, useState } from "preact/hooks";
import { refreshAll } from "../lib/query";
import { Button, Input } from "./controls";
import { Icon } from "./Icon";
import { Notice } from "./status";

const TOAST_MS = 5000;

let host: { show: (dialog?: VNode) => void; toast: (text: string) => void } | undefined;

/** A dialog keeps the properties that it was opened with, while the page behind it refreshes. */
export const openDialog = (dialog: VNode) => host?.show(dialog);
export const closeDialog = () => host?.show(undefined);
export const toast = (text: string) => host?.toast(text);

/** A notice that every dialog shows, because the page behind a dialog cannot be used. */
export const DialogNotice = createContext<ComponentChildren>(null);

export function DialogHost() {
  const [dialog, show] = useState<VNode | undefined>(undefined);
  const [message, setMessage] = useState("");
  useLayoutEffect(() => {
    let timer: number;
    const announce = (text: string) => {
      setMessage(text);
      clearTimeout(timer);
      timer = setTimeout(() => setMessage(""), TOAST_MS);
    };
    host = { show, toast: announce };
    addEventListener("popstate", closeDialog);
    return () => removeEventListener("popstate", closeDialog);
  }, []);
  return (
    <>
      {dialog}
      <div role="status">
        {message && (
          <div class="toast">
            <Icon name="good" />
            {message}
          </div>
        )}
      </div>
    </>
  );
}

export function Modal({
  label,
  kind,
  children,
}: {
  label: string;
  kind?: "wide" | "palette";
  children: ComponentChildren;
}) {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  return (
    <dialog ref={ref} class={kind} aria-label={label} onCancel={closeDialog}>
      {useContext(DialogNotice)}
      {children}
    </dialog>
  );
}

/** The state of a form whose submission is a request. */
export function useSubmit(run: () => Promise<void>) {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  const submit = (event: Event) => {
    event.preventDefault();
    setState({ busy: true });
    run().then(
      () => setState({}),
      (error: Error) => setState({ error }),
    );
  };
  return { ...state, submit };
}

interface FormDialogProps {
  title: string;
  action: string;
  /** Makes the change and returns the confirmation to show. */
  run: () => Promise<string>;
  destructive?: boolean;
  /** A name that the user must type first. */
  confirm?: string;
  disabled?: boolean;
  wide?: boolean;
  children: ComponentChildren;
}

export function FormDialog({
  title,
  action,
  run,
  destructive,
  confirm,
  disabled,
  wide,
  children,
}: FormDialogProps) {
  const [typed, setTyped] = useState("");
  const form = useRef<HTMLFormElement>(null);
  const { busy, error, submit } = useSubmit(async () => {
    toast(await run().finally(refreshAll));
    if (form.current) closeDialog(); // otherwise another dialog may be open by now
  });
  return (
    <Modal label={title} kind={wide ? "wide" : undefined}>
      <form ref={form} onSubmit={submit}>
        <h2>{title}</h2>
        <div class="dialog-body">
          {children}
          {confirm && (
            <Input label={`Type “${confirm}” to confirm`} value={typed} onChange={setTyped} />
          )}
        </div>
        {error && <Notice tone="bad">{error.message}</Notice>}
        <footer>
          <Button onClick={closeDialog}>{busy ? "Close" : "Cancel"}</Button>
          <Button
            kind={destructive ? "destroy" : "primary"}
            disabled={busy || disabled || typed !== (confirm ?? "")}
          >
            {busy ? "Working…" : action}
          </Button>
        </footer>
      </form>
    </Modal>
  );
}
