// What can be done to a subject: add a version, delete one, change its compatibility level.

import { useState } from "preact/hooks";
import { schemaLines, type SchemaVersion } from "../../contract/schema-text.ts";
import { href } from "../address.ts";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { Field } from "../parts/form.tsx";
import { registryPath } from "../request.ts";

export const formatNames = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };

/** `model`: the version to begin with, whose references stay. */
export function RegisterSchema({ model }: { readonly model: SchemaVersion | null }) {
  const [name, setName] = useState("");
  const [schemaType, setType] = useState<string>(model?.schemaType ?? "AVRO");
  const [schema, setSchema] = useState(() => (model ? schemaLines(model).join("\n") : ""));
  const subject = model?.subject ?? name.trim();
  const body = { schemaType, schema, references: model?.references };
  return (
    <ActionDialog<SchemaVersion>
      title="Register schema"
      effect={`Adds a version to ${subject || "the subject"} if it is compatible. Topics that name this subject encode JSON by it at once.`}
      request={
        subject && schema
          ? { method: "POST", path: registryPath(["subjects", subject, "versions"]), body }
          : null
      }
      done={({ id }) => ({ text: `Registered with id ${id}.`, next: href("schemas", subject) })}
    >
      {model === null && (
        <div class="fields">
          <Field label="Subject" placeholder="orders-value" value={name} set={setName} />
          <Field
            label="Format"
            value={schemaType}
            set={setType}
            options={Object.entries(formatNames)}
          />
        </div>
      )}
      <Field label="Schema" type="multiline" value={schema} set={setSchema} />
    </ActionDialog>
  );
}

export function DeleteVersion({
  of: { subject, version },
  isLast,
}: {
  readonly of: SchemaVersion;
  readonly isLast: boolean;
}) {
  return (
    <ActionDialog
      title="Delete version"
      effect={`Soft-deletes version ${version} of ${subject}. Its records can still be read; a topic that validates refuses new ones, though another node may take its first few.`}
      confirm={subject}
      request={{ method: "DELETE", path: registryPath(["subjects", subject, "versions", version]) }}
      done={() => ({
        text: `Deleted version ${version}.`,
        next: isLast ? href("schemas") : href("schemas", subject),
      })}
    />
  );
}

const levels: Readonly<Record<string, string>> = {
  BACKWARD: "A new version must read the records of the one before. Upgrade consumers first.",
  BACKWARD_TRANSITIVE: "A new version must read the records of all before it.",
  FORWARD: "The version before must read the records of a new one. Upgrade producers first.",
  FORWARD_TRANSITIVE: "All versions must read the records of a new one.",
  FULL: "A new version and the one before must read each other's records.",
  FULL_TRANSITIVE: "A new version and all before it must read each other's records.",
  NONE: "Any schema is taken, also one that breaks consumers.",
};

export function ChangeCompatibility({
  subject,
  level,
}: {
  readonly subject: string;
  readonly level: string;
}) {
  const [compatibility, set] = useState(level);
  return (
    <ActionDialog
      title="Change compatibility"
      effect={levels[compatibility]}
      request={{ method: "PUT", path: registryPath(["config", subject]), body: { compatibility } }}
      done={() => ({ text: `${subject} is ${compatibility} now.` })}
    >
      <Field
        label="Level"
        value={compatibility}
        set={set}
        options={Object.keys(levels).map((one) => [one, one])}
      />
    </ActionDialog>
  );
}
