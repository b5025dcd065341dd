// Go anywhere from the keyboard: Ctrl-K or /, a few letters, Enter. The node finds topics and groups.

import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { go, href, path } from "../address.ts";
import { useAnswer, useDebounced } from "../polling.ts";
import { v1 } from "../request.ts";
import type { List } from "../shapes.ts";
import { toggleTheme } from "../theme.ts";
import { actionHref } from "./action-dialog.tsx";
import { Modal } from "./form.tsx";
import { Icon } from "./marks.tsx";
import { may, mayCreateTopics } from "../session.ts";

export const isPaletteOpen = signal(false);

const allSections = [
  ["topics", "Topics"],
  ["groups", "Groups"],
  ["push", "Push"],
  ["schemas", "Schemas"],
  ["sql", "SQL"],
  ["connectors", "Connectors"],
  ["cluster", "Cluster"],
  ["access", "Access"],
] as const;

/** On the cluster, for the sections that need one. */
const rights: Record<string, string> = { cluster: "describe", connectors: "describe_configs" };

export const sections = () =>
  allSections.filter(([id]) => !(id in rights) || may(rights[id], "cluster"));

/** The key is for a field, a dialog or the browser, and no shortcut of the page. */
export const isKeyTaken = ({ target, ctrlKey, metaKey, altKey }: KeyboardEvent): boolean =>
  ctrlKey ||
  metaKey ||
  altKey ||
  (target as Element).matches("input, textarea, select") ||
  document.querySelector("dialog[open]") !== null;

document.addEventListener("keydown", (event) => {
  const isChord = event.key === "k" && (event.metaKey || event.ctrlKey);
  if (!isChord && (event.key !== "/" || isKeyTaken(event))) return;
  event.preventDefault();
  isPaletteOpen.value = !isPaletteOpen.value;
});

interface Choice {
  readonly kind: "topic" | "group" | "page" | "action";
  readonly name: string;
  readonly run: () => void;
}

const close = (): void => void (isPaletteOpen.value = false);

function choose(choice: Choice | undefined): void {
  if (choice === undefined) return;
  close();
  choice.run();
}

export function Palette() {
  const [text, setText] = useState("");
  const [steps, setSteps] = useState(0);
  const [isEntered, setEntered] = useState(false);
  const { choices, isComplete } = useChoices(text.trim());
  // Who types faster than the node answers still means what it will find.
  const index = ((steps % choices.length) + choices.length) % choices.length || 0;
  useEffect(() => {
    if (isEntered && isComplete) choose(choices[index]);
  }, [isEntered, isComplete]);
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    setEntered(step === 0);
    if (step === undefined) return;
    event.preventDefault();
    setSteps(steps + step);
  };
  return (
    <Modal class="palette" label="Go to" close={close}>
      <input
        role="combobox"
        placeholder="Topic, group or action"
        aria-label="Topic, group or action"
        aria-expanded={choices.length > 0}
        aria-controls="choices"
        aria-activedescendant={index < choices.length ? `choice-${index}` : undefined}
        autocapitalize="off"
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setSteps(0);
        }}
        onKeyDown={onKeyDown}
      />
      <button class="quiet" aria-label="Close" onClick={close}>
        <Icon name="close" />
      </button>
      <ChoiceList choices={choices} index={index} setIndex={setSteps} />
      {choices.length === 0 && <p>{isComplete ? "Nothing has that name." : "Searching"}</p>}
    </Modal>
  );
}

interface ChoiceListProps {
  readonly choices: readonly Choice[];
  readonly index: number;
  readonly setIndex: (index: number) => void;
}

function ChoiceList({ choices, index, setIndex }: ChoiceListProps) {
  return (
    <ul id="choices" role="listbox" aria-label="Found" hidden={choices.length === 0}>
      {choices.map((choice, i) => (
        <li
          key={choice.kind + choice.name}
          id={`choice-${i}`}
          role="option"
          aria-selected={i === index}
          onPointerMove={() => setIndex(i)}
          onClick={() => choose(choice)}
        >
          <span>{choice.name}</span> <em>{choice.kind}</em>
        </li>
      ))}
    </ul>
  );
}

const link = (kind: Choice["kind"], name: string, to: string): Choice => ({
  kind,
  name,
  run: () => go(to),
});

function useChoices(text: string): { choices: readonly Choice[]; isComplete: boolean } {
  const asked = useDebounced(text);
  const [topics, groups] = [useNames("topics", asked), useNames("groups", asked)];
  const [section, subject] = path.value;
  const own =
    section === "topics"
      ? link("action", "Write record", actionHref("write"))
      : link("action", "Move offsets", actionHref("move"));
  const mayOwn =
    section === "topics" ? may("write", "topic") : section === "groups" && may("read", "group");
  const all: readonly Choice[] = [
    ...topics.names.map((name) => link("topic", name, href("topics", name))),
    ...groups.names.map((name) => link("group", name, href("groups", name))),
    ...sections().map(([id, title]) => link("page", title, href(id))),
    ...(subject !== undefined && mayOwn ? [own] : []),
    ...(mayCreateTopics() ? [link("action", "New topic", `${href("topics")}?do=create`)] : []),
    { kind: "action", name: "Light or dark", run: toggleTheme },
  ];
  const place = ({ name }: Choice): number => name.toLowerCase().indexOf(text.toLowerCase());
  return {
    choices: all
      .filter((one) => place(one) >= 0)
      .sort((a, b) => place(a) - place(b))
      .slice(0, text === "" ? all.length : 12),
    isComplete: asked === text && topics.isAnswered && groups.isAnswered,
  };
}

/** Until the node answers, the names found before. Names that begin with the text may lie behind many that only contain it. */
function useNames(list: "topics" | "groups", text: string) {
  const names = useRef<readonly string[]>([]);
  const answers = ["prefix", "contains"].map((match) =>
    useAnswer<List<{ name: string }>>(
      v1([list], { [match]: text, limit: text === "" ? 3 : 8 }),
      Infinity,
    ),
  );
  const isAnswered = answers.every(({ value, problem }) => (value ?? problem) !== null);
  const found = answers.flatMap(({ value }) => value?.items.map(({ name }) => name) ?? []);
  if (isAnswered) names.current = [...new Set(found)];
  return { names: names.current, isAnswered };
}
