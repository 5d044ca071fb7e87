// Parts that several forms and lists have in common.
import { html } from 'htm/preact'
import type { ComponentChildren } from 'preact'
import { Dialog, Field, inputOf, Loading, Problem, Terminal, useAction } from './ui.ts'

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
  return html`<${Dialog} title=${title} onClose=${onClose}>
    <form onSubmit=${submit}>
      ${children}
      ${error !== null && html`<${Problem} text=${error} />`}
      ${[command].flat().map(each => html`<${Terminal} command=${each} />`)}
      <footer><button class=${isDangerous ? 'danger' : 'main'} disabled=${isBusy || isIncomplete}>${verb}</button></footer>
    </form>
  <//>`
}

interface InputProps {
  readonly label: string
  readonly hint?: string
  readonly value: string
  readonly set: (value: string) => void
}

/** Further properties become attributes of the input. */
export function TextField({ label, hint, value, set, ...attributes }: InputProps) {
  return html`<${Field} label=${label} hint=${hint}>
    <input spellcheck=${false} autocapitalize="none" ...${attributes} value=${value} onInput=${inputOf(set)} />
  <//>`
}

export function Choice({
  label,
  hint,
  value,
  set,
  options
}: InputProps & { options: Readonly<Record<string, string>> }) {
  return html`<${Field} label=${label} hint=${hint}>
    <select value=${value} onChange=${inputOf(set)}>
      ${Object.entries(options).map(([key, text]) => html`<option key=${key} value=${key}>${text}</option>`)}
    </select>
  <//>`
}

/** Shows why a list is missing or stale. */
export function ListStatus({ data, error }: { data: unknown; error: string | null }) {
  return error === null ? data === null && html`<${Loading} />` : html`<${Problem} text=${error} />`
}
