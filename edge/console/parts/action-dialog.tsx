// The one way in which the console changes anything: a form, what it will do in words, the request as curl, one button.
//
// Promise: a request is sent once, on the reader's click. What cannot be undone asks for a name to be typed. A refusal is
// shown in the node's words, and an unknown outcome is called so.

import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { go, setParams, withParams } from "../address.ts";
import { changes } from "../polling.ts";
import { curlOf, send, type ApiRequest, type Problem } from "../request.ts";
import { visible } from "../visible-text.ts";
import { Field, Modal } from "./form.tsx";
import { Copy, type Parent } from "./layout.tsx";

/** The address of a form on this page: `do` names it, `on` what it is about. */
export const actionHref = (action: string, on: string | number | null = null): string =>
  withParams({ do: action, on });

export const closeAction = (): void => setParams({ do: null, on: null });

interface Outcome {
  readonly text: string;
  /** Of what was made. */
  readonly link?: string;
  /** The page to go to. */
  readonly next?: string;
  /** Shown until the reader closes it. */
  readonly secret?: string | undefined;
}

interface ActionProps<T> extends Parent {
  /** Of the dialog and of its button. */
  readonly title: string;
  /** What will happen, or why nothing can. */
  readonly effect: string;
  /** null: the form is not complete. */
  readonly request: ApiRequest | null;
  /** The name that must be typed. */
  readonly confirm?: string | undefined;
  readonly done: (answer: T) => Outcome;
}

export function ActionDialog<T>({
  title,
  effect,
  request,
  confirm,
  done,
  children,
}: ActionProps<T>) {
  const [typed, setTyped] = useState("");
  const { isSending, refusal, perform } = useSending({ title, done });
  // It stays while the form is mended by it, but must not seem to be about what stands there now.
  const isOld = JSON.stringify(refusal?.request) !== JSON.stringify(request);
  const isConfirmed = confirm === undefined || typed.trim() === visible(confirm).trim();
  const isReady = request !== null && isConfirmed && !isSending;
  const submit = (event: Event): void => {
    event.preventDefault();
    if (isReady) void perform(request, event.currentTarget as Element);
  };
  return (
    <Modal class="action" label={title} close={closeAction}>
      <form onSubmit={submit} onKeyDown={ignoreHeldEnter}>
        <h2>{title}</h2>
        {children}
        <p class="effect">{effect}</p>
        {confirm !== undefined && (
          <Field label={`Type ${confirm} to confirm`} value={typed} set={setTyped} />
        )}
        {refusal !== null && (
          <p class="problem" role="alert" ref={bringIntoSight}>
            {isOld && "Last try: "}
            {failure(refusal.problem)}
          </p>
        )}
        <footer>
          {request !== null && <Copy text={curlOf(request, location.origin)}>curl</Copy>}
          <button type="button" class="button" onClick={closeAction}>
            {isSending ? "Close" : "Cancel"}
          </button>
          <button
            class={confirm === undefined ? "button primary" : "button danger"}
            disabled={!isReady}
          >
            {title}
          </button>
        </footer>
      </form>
    </Modal>
  );
}

/** Enter sends a form from any field, and a long form's end is out of sight then. */
function bringIntoSight(element: Element | null): void {
  element?.scrollIntoView({ block: "nearest" });
}

/** A stranger's page can have Enter held down, and then open a form by its link. */
function ignoreHeldEnter(event: KeyboardEvent): void {
  const isNewLine = event.target instanceof HTMLTextAreaElement;
  if (event.repeat && event.key === "Enter" && !isNewLine) event.preventDefault();
}

/** The outcome is told also when the form was closed before it came. */
function useSending<T>({ title, done }: Pick<ActionProps<T>, "title" | "done">) {
  const [isSending, setSending] = useState(false);
  const [refusal, setRefusal] = useState<{ request: ApiRequest; problem: Problem } | null>(null);
  const perform = async (request: ApiRequest, form: Element): Promise<void> => {
    setSending(true);
    setRefusal(null);
    try {
      const outcome = done(await send<T>(request));
      tell(outcome);
      if (!form.isConnected) return;
      closeAction();
      if (outcome.next !== undefined) go(outcome.next);
    } catch (thrown) {
      if (form.isConnected) setRefusal({ request, problem: thrown as Problem });
      else tell({ text: `${title}: ${failure(thrown as Problem)}` });
    } finally {
      setSending(false);
      changes.value += 1;
    }
  };
  return { isSending, refusal, perform };
}

const failure = ({ message, isOutcomeUnknown }: Problem): string =>
  isOutcomeUnknown ? `${message}. It may have been done: look before you try again.` : message;

/** The first is shown. */
const notices = signal<readonly Outcome[]>([]);

/** It waits behind secrets, which cannot be shown again. */
function tell(outcome: Outcome): void {
  notices.value = [...notices.value.filter(({ secret }) => secret), outcome];
}

/** What the last action did. */
export function Notice() {
  const shown = notices.value.at(0) ?? null;
  const dismiss = (): void => void (notices.value = notices.value.filter((one) => one !== shown));
  useEffect(() => {
    const timer = shown?.secret ? undefined : setTimeout(dismiss, 8_000);
    return () => clearTimeout(timer);
  }, [shown]);
  if (shown?.secret)
    return (
      <Modal key={shown.secret} class="action" label="Copy it now" close={dismiss}>
        <form>
          <h2>Copy it now</h2>
          <p>{shown.text} It cannot be shown again.</p>
          <pre class="json secret">{shown.secret}</pre>
          <footer>
            <Copy text={shown.secret}>Copy</Copy>
            {/* It can appear under the pointer, amid a double click on the form's button. */}
            <button
              type="button"
              class="button primary"
              onClick={({ detail: clicks }) => clicks < 2 && dismiss()}
            >
              Done
            </button>
          </footer>
        </form>
      </Modal>
    );
  return (
    <div role="status">
      {shown !== null && (
        <p class="notice">
          {shown.text} {shown.link !== undefined && <a href={shown.link}>Open</a>}
        </p>
      )}
    </div>
  );
}
