import { Button } from "./controls";
import { toast } from "./Dialog";

/** Renders nothing without HTTPS or localhost, where a page has no clipboard. */
export function CopyButton({ what, text }: { what: string; text: string }) {
  if (!navigator.clipboard) return null;
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => toast(`Copied ${text}`),
      () => prompt(`Copy the ${what}:`, text),
    );
  return <Button kind="quiet" icon="copy" label={`Copy the ${what}`} onClick={copy} />;
}
