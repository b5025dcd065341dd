// What can be done to a connector: create it, change its settings, and the actions that need no form.

import { useState } from "preact/hooks";
import { href } from "../address.ts";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { Field } from "../parts/form.tsx";
import { Pending } from "../parts/layout.tsx";
import { useAnswer } from "../polling.ts";
import { connectPath, v1, type ApiRequest } from "../request.ts";

export type Settings = Readonly<Record<string, string>>;

interface Definition {
  readonly name: string;
  readonly type: string;
  readonly required: boolean;
  readonly documentation: string;
}

/** Not required, yet nearly always needed; and a password is not to be typed in the open. */
const alsoAsked = /^(topics|connection\.user(name)?|mongodb\.user|\w+\.password)$/;

export function CreateConnector() {
  const listed = useAnswer<{ class: string; type: string }[]>(
    connectPath(["connector-plugins"]),
    Infinity,
  );
  const plugins = listed.value ?? [];
  const [chosen, choose] = useState("");
  const [values, setValues] = useState<Settings>({});
  const [more, setMore] = useState("");
  const type = chosen || plugins.at(0)?.class;
  const path = type === undefined ? null : connectPath(["connector-plugins", type, "config"]);
  const definitions = useAnswer<Definition[]>(path, Infinity);
  const asked = (definitions.value ?? []).filter(({ name, required }) =>
    required ? name !== "connector.class" : alsoAsked.test(name),
  );
  const given = asked.flatMap(({ name }) => (values[name] ? [[name, values[name]] as const] : []));
  const config = { "connector.class": type, ...Object.fromEntries(given), ...settingsIn(more) };
  const name = values["name"]?.trim() ?? "";
  return (
    <ActionDialog
      title="Create connector"
      effect={flawIn(more) ?? "The nodes check the settings and run it, with your rights."}
      request={
        name && path && flawIn(more) === null
          ? { method: "POST", path: connectPath(["connectors"]), body: { name, config } }
          : null
      }
      done={() => ({ text: `Created ${name}.`, next: href("connectors", name) })}
    >
      <Field
        label="Class"
        value={type ?? ""}
        set={choose}
        options={plugins.map((one) => [one.class, `${shortClass(one.class)} (${one.type})`])}
      />
      <Pending answer={path === null ? listed : definitions} />
      {asked.map((one) => (
        <Field
          key={one.name}
          label={one.name}
          type={one.type === "PASSWORD" ? "password" : "text"}
          hint={one.documentation}
          value={values[one.name] ?? ""}
          set={(value) => setValues((before) => ({ ...before, [one.name]: value }))}
        />
      ))}
      <Field
        label="More settings"
        type="multiline"
        placeholder="name=value"
        value={more}
        set={setMore}
      />
    </ActionDialog>
  );
}

/** It asks for the settings itself: saving replaces them all, and those of the page may be old. */
export function EditConnector({ name }: { readonly name: string }) {
  const path = connectPath(["connectors", name, "config"]);
  const { value: settings, problem } = useAnswer<Settings>(path, Infinity);
  const [edited, setText] = useState<string | null>(null);
  const text = edited ?? (settings && linesOf(settings));
  if (text === null) return <Pending answer={{ value: null, problem }} />;
  return (
    <ActionDialog
      title="Save settings"
      effect={
        flawIn(text) ??
        "Its tasks start anew from their offsets, with your rights. ******** keeps a password as it is."
      }
      request={flawIn(text) === null ? { method: "PUT", path, body: settingsIn(text) } : null}
      done={() => ({ text: `Changed ${name}.` })}
    >
      <Field label="Settings" type="multiline" value={text} set={setText} />
    </ActionDialog>
  );
}

export function ChangeConnector({
  name,
  type,
  action,
  leaves,
}: {
  readonly name: string;
  readonly type: string;
  readonly action: string;
  /** What its server keeps for it while it does not run. */
  readonly leaves: string | null;
}) {
  const at = (...parts: string[]): string => connectPath(["connectors", name, ...parts]);
  const actions: Record<string, [title: string, effect: string, ApiRequest] | undefined> = {
    pause: [
      "Pause connector",
      "Its tasks end after a last commit.",
      { method: "PUT", path: at("pause") },
    ],
    resume: [
      "Resume connector",
      "It goes on from its offsets.",
      { method: "PUT", path: at("resume") },
    ],
    restart: [
      "Restart tasks",
      "They start anew now.",
      { method: "POST", path: `${at("restart")}?includeTasks=true` },
    ],
    retry: [
      "Retry dead letters",
      "The sink gets them again, after newer records of their keys.",
      { method: "POST", path: v1(["connectors", name, "retry"]) },
    ],
    delete: [
      "Delete connector",
      type === "sink"
        ? `Its topics and offsets stay. Delete the group connect-${name} afterwards, or it raises an alert as it falls behind.`
        : "Its topics and offsets stay.",
      { method: "DELETE", path: at() },
    ],
  };
  if (!Object.hasOwn(actions, action)) return null;
  const [title, effect, request] = actions[action]!;
  const isGone = action === "delete";
  return (
    <ActionDialog
      {...{ title, request }}
      effect={leaves !== null && (isGone || action === "pause") ? `${effect} ${leaves}` : effect}
      confirm={isGone ? name : undefined}
      done={() =>
        isGone ? { text: `Deleted ${name}.`, next: href("connectors") } : { text: "Done." }
      }
    />
  );
}

export const shortClass = (name: string): string => name.replace(/^.*\./, "");

/** A value with a line break, or a space in front, stands as a JSON text. */
export function linesOf(settings: Settings): string {
  return Object.entries(settings)
    .map(([name, value]) => `${name}=${/^[" ]|[\r\n]/.test(value) ? JSON.stringify(value) : value}`)
    .join("\n");
}

/** No space before a name's first dot: "WHERE a = 1" is the rest of the line above. */
const settingLine = /(?<=^|\n)\s*([^#=\s.]+(?:\.[^=\n]*|[ \t]*))= *([^\n]*)/g;

/** null: each line is a setting, a comment or empty. */
function flawIn(text: string): string | null {
  const stray = /^\s*([^#\s].*)/m.exec(text.replaceAll(settingLine, ""));
  return stray && `Each line must be name=value, got "${stray[1]}".`;
}

function settingsIn(text: string): Settings {
  const lines = [...text.matchAll(settingLine)];
  return Object.fromEntries(lines.map(([, name, value]) => [name.trim(), unquoted(value)]));
}

function unquoted(value: string): string {
  try {
    return value.startsWith('"') ? String(JSON.parse(value)) : value;
  } catch {
    return value;
  }
}
