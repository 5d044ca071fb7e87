// Parts that several forms and lists have in common.
import type { ComponentChildren } from 'preact'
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
