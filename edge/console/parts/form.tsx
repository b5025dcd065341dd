// Modal dialogs and their labelled fields.

import { useId, useLayoutEffect, useRef } from "preact/hooks";
import type { Parent } from "./layout.tsx";

/** Open while it is rendered. Escape calls `close`; the focus goes back to where it was. */
export function Modal(
  props: Parent & { readonly label: string; readonly class: string; readonly close: () => void },
) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    return () => element.close();
  }, []);
  return (
    <dialog ref={dialog} class={props.class} aria-label={props.label} onCancel={props.close}>
      {props.children}
    </dialog>
  );
}

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly set: (value: string) => void;
  readonly type?: "text" | "password" | "number" | "datetime-local" | "multiline";
  /** Makes it a choice. */
  readonly options?: readonly (readonly [value: string, text: string])[];
  readonly placeholder?: string;
  /** Stands below it. For sentences, which a placeholder would cut off. */
  readonly hint?: string;
  readonly min?: number;
  readonly max?: number;
}

export function Field({ label, value, set, type = "text", options, hint, ...rest }: FieldProps) {
  const id = useId();
  // Preact's types take one kind of input at a time.
  const inputType = type as "text";
  const onInput = (event: Event): void => set((event.currentTarget as HTMLInputElement).value);
  const shared = {
    id,
    value,
    onInput,
    "aria-describedby": hint && `${id}-hint`,
    spellcheck: false,
    autocomplete: "off",
    autocapitalize: "off",
  } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options !== undefined ? (
        <select {...shared}>
          {options.map(([option, text]) => (
            <option key={option} value={option}>
              {text}
            </option>
          ))}
        </select>
      ) : type === "multiline" ? (
        <textarea {...shared} rows={7} placeholder={rest.placeholder} />
      ) : (
        <input {...shared} {...rest} type={inputType} step={1} />
      )}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function PartitionField(props: Omit<FieldProps, "label">) {
  return <Field label="Partition" type="number" min={0} {...props} />;
}
