// Buttons and form fields.

import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";
import { Icon, type IconName } from "./Icon";

export interface ButtonProps {
  kind?: "primary" | "danger" | "destroy" | "quiet";
  icon?: IconName;
  /** The accessible name, if the visible text is missing or ambiguous. */
  label?: string;
  disabled?: boolean;
  tooltip?: string;
  /** Without it, the button submits its form. */
  onClick?: () => void;
  children?: ComponentChildren;
}

export function Button({ kind, icon, label, tooltip, disabled, onClick, children }: ButtonProps) {
  return (
    <button
      type={onClick ? "button" : "submit"}
      class={`button ${kind ?? ""} ${children ? "" : "square"}`}
      aria-label={label}
      title={tooltip ?? label}
      disabled={disabled}
      onClick={onClick}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

interface Control<T> {
  label: string;
  value: T;
  onChange: (value: T) => void;
}

interface InputProps extends Control<string> {
  type?: "password" | "number" | "datetime-local";
  hint?: string;
  placeholder?: string;
  required?: boolean;
  min?: number;
  pattern?: string;
  autocomplete?: string;
}

export function Input({ label, hint, onChange, type, ...rest }: InputProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        id={id}
        type={type as "text"}
        autocomplete="off"
        spellcheck={false}
        step={1}
        aria-describedby={hint && `${id}-hint`}
        onInput={(event) => onChange(event.currentTarget.value)}
        {...rest}
      />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export type Options<T> = readonly (readonly [value: T, text: string])[];

export function Select<T extends string | number>({
  label,
  value,
  onChange,
  options,
}: Control<T> & { options: Options<T> }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        value={value}
        onChange={(event) => onChange(options[event.currentTarget.selectedIndex]?.[0] ?? value)}
      >
        {options.map(([option, text]) => (
          <option key={option} value={option}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

export function Segments<T extends string>({
  label,
  value,
  onChange,
  options,
}: Control<T> & { options: Options<T> }) {
  return (
    <fieldset class="segments" aria-label={label}>
      {options.map(([option, text]) => (
        <button
          key={option}
          type="button"
          aria-pressed={option === value}
          onClick={() => onChange(option)}
        >
          {text}
        </button>
      ))}
    </fieldset>
  );
}

export function Checkbox({ label, value, onChange }: Control<boolean>) {
  return (
    <label class="checkbox">
      <input
        type="checkbox"
        checked={value}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      {label}
    </label>
  );
}

export function Search({ label, value, onChange }: Control<string>) {
  return (
    <div class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        spellcheck={false}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
      {!value && <kbd>/</kbd>}
    </div>
  );
}
