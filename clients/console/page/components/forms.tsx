// Parts that several forms and lists have in common.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { Dialog, Field, inputOf, Loading, Problem, Terminal, useAction } from './ui.tsx'

interface ActionProps {
  readonly title: string
  /** The text of the button. */
  readonly verb: string
  readonly isDangerous?: boolean
  readonly isIncomplete?: boolean
  /** The equivalent `moldau` command. */
  readonly command: string | readonly string[]
  readonly action: () => Promise<void>
  readonly onClose: () => void
  readonly children?: ComponentChildren
}

/** A dialog with a form whose submit button runs one action. */
export function ActionDialog({
  title,
  verb,
  isDangerous,
  isIncomplete,
  command,
  action,
  onClose,
  children
}: ActionProps) {
  const { isBusy, error, run } = useAction()
  const submit = (event: Event): void => {
    event.preventDefault()
    void run(action)
  }
  return (
    <Dialog title={title} onClose={onClose}>
      <form onSubmit={submit}>
        {children}
        {error !== null && <Problem text={error} />}
        {[command].flat().map(each => (
          <Terminal command={each} />
        ))}
        <footer>
          <button class={isDangerous ? 'danger' : 'main'} disabled={isBusy || isIncomplete}>
            {verb}
          </button>
        </footer>
      </form>
    </Dialog>
  )
}

/**
 * The fields of a form that edits stored values. Send only `changes`: any other field may show a default, or a value that
 * somebody else has changed since the form was opened.
 */
export function useFields<Name extends string>(current: Readonly<Record<Name, string>>) {
  const [initial] = useState(current)
  const [values, setValues] = useState(current)
  const changed = Object.entries<string>(values).filter(([name, value]) => value !== initial[name as Name])
  return {
    changes: Object.fromEntries(changed) as Partial<Record<Name, string>>,
    isChanged: changed.length > 0,
    field: (name: Name): Pick<InputProps, 'value' | 'set'> => ({
      value: values[name],
      set: (value: string): void => setValues(before => ({ ...before, [name]: value }))
    })
  }
}

interface InputProps {
  readonly label: string
  readonly hint?: string | undefined
  readonly value: string
  readonly set: (value: string) => void
}

interface TextFieldProps extends InputProps {
  readonly type?: 'number' | 'password'
  readonly placeholder?: string
  readonly autocomplete?: string
  readonly required?: boolean
  readonly autofocus?: boolean
}

/** Further properties become attributes of the input. */
export function TextField({ label, hint, value, set, ...attributes }: TextFieldProps) {
  return (
    <Field label={label} hint={hint}>
      <input spellcheck={false} autocapitalize="none" {...attributes} value={value} onInput={inputOf(set)} />
    </Field>
  )
}

export function Choice({
  label,
  hint,
  value,
  set,
  options
}: InputProps & { options: Readonly<Record<string, string>> }) {
  return (
    <Field label={label} hint={hint}>
      <select value={value} onChange={inputOf(set)}>
        {Object.entries(options).map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
    </Field>
  )
}

/** Shows why a list is missing or stale. */
export function ListStatus({ data, error }: { data: unknown; error: string | null }) {
  return error === null ? data === null && <Loading /> : <Problem text={error} />
}
