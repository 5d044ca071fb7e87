// Parts that several forms and lists have in common.
import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Dialog, Field, inputOf, Loading, Problem, Terminal, useAction } from './ui.tsx'

/** Of a dialog that shows its equivalent command. */
export interface CommandProps {
  readonly bootstrap: string
  readonly onClose: () => void
}

interface FormProps {
  readonly title: string
  readonly isDangerous?: boolean
  readonly isIncomplete?: boolean
  /** What the form depends on. It cannot be submitted while one of them is loading or has failed. */
  readonly needs?: readonly { readonly data: unknown; readonly error: string | null }[]
  /** The equivalent `moldau` command. */
  readonly command: string | readonly string[]
  readonly onClose: () => void
  readonly children?: ComponentChildren
}

interface ActionProps extends FormProps {
  /** The text of the button. */
  readonly verb: string
  readonly action: () => Promise<void>
  /** For a dialog that stays open: `text` reports the success until `input` changes. */
  readonly success?: { readonly text: string; readonly input: unknown }
  /** Runs the action when the dialog opens. */
  readonly startsAtOnce?: boolean
  /** The running action changes nothing, so Escape need not wait for it. */
  readonly isPlanning?: boolean
}

/** A dialog with a form whose submit button runs one action. */
export function ActionDialog(props: ActionProps) {
  const { title, verb, isDangerous, needs = [], command, action, success, onClose, children } = props
  const { isBusy, error, run } = useAction()
  const input = JSON.stringify(success?.input)
  const [done, setDone] = useState({ input, times: 0 })
  const times = success !== undefined && done.input === input ? done.times : 0
  const missing = needs.find(each => each.error !== null) ?? needs.find(each => each.data === null)
  const isIncomplete = props.isIncomplete === true || missing !== undefined
  const start = (): void => {
    if (isIncomplete) return
    void run(async () => {
      await action()
      setDone({ input, times: times + 1 })
    })
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    if (times === 0) start()
  }
  useLayoutEffect(() => {
    if (props.startsAtOnce) start()
  }, [])
  const outcome = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (times > 0 || error !== null) outcome.current?.scrollIntoView({ block: 'center' })
  }, [times, error])
  return (
    <Dialog title={title} isBusy={isBusy && !props.isPlanning} onClose={onClose}>
      <form onSubmit={submit}>
        {children}
        <div ref={outcome}>
          {missing !== undefined && <ListStatus {...missing} />}
          {error !== null && <Problem text={error} />}
          {times > 0 && (
            <p class="notice ok" role="status">
              {success?.text}
              {times > 1 ? ` (${times} times)` : ''}.{' '}
              <button type="button" class="small" aria-disabled={isBusy} onClick={start}>
                Repeat
              </button>
            </p>
          )}
        </div>
        {[command].flat().map(each => (
          <Terminal command={each} />
        ))}
        <footer>
          {/* A button that becomes `disabled` loses the focus. */}
          <button class={isDangerous ? 'danger' : 'main'} disabled={isIncomplete} aria-disabled={isBusy || times > 0}>
            {verb}
          </button>
        </footer>
      </form>
    </Dialog>
  )
}

interface PreviewProps<Plan> extends FormProps {
  /** The input. A plan is shown and executed only while this equals the input that it was made for. */
  readonly asked: unknown
  readonly preview: () => Promise<Plan>
  /** Requests the first preview when the dialog opens. */
  readonly startsAtOnce?: boolean
  readonly show: (plan: Plan) => ComponentChildren
  /** The text of the button that confirms. */
  readonly verb: (plan: Plan) => string
  readonly allows?: (plan: Plan) => boolean
  /** Executes the plan. What it returns replaces the form. */
  readonly action: (plan: Plan) => Promise<ComponentChildren>
}

/** A dialog whose button first requests a preview, and then executes the plan that is shown. */
export function PreviewDialog<Plan>({ asked, preview, show, verb, allows, action, ...form }: PreviewProps<Plan>) {
  const input = JSON.stringify(asked)
  const [found, setFound] = useState<{ input: string; plan: Plan } | null>(null)
  const [isPlanning, setPlanning] = useState(false)
  const [result, setResult] = useState<ComponentChildren>(null)
  const shown = found?.input === input ? found : null
  const step = async (): Promise<void> => {
    // After a failure, the plan may be outdated or partly executed, so the button offers a new preview.
    if (shown !== null) return setResult(await action(shown.plan).finally(() => setFound(null)))
    setPlanning(true)
    setFound({ input, plan: await preview().finally(() => setPlanning(false)) })
  }
  if (result) {
    return (
      <Dialog title={form.title} onClose={form.onClose}>
        {result}
        <footer>
          <button type="button" class="main" autofocus onClick={form.onClose}>
            Done
          </button>
        </footer>
      </Dialog>
    )
  }
  return (
    <ActionDialog
      {...form}
      verb={shown === null ? 'Preview' : verb(shown.plan)}
      isDangerous={shown !== null && form.isDangerous === true}
      isIncomplete={form.isIncomplete === true || (shown !== null && allows?.(shown.plan) === false)}
      isPlanning={isPlanning}
      action={step}
    >
      {form.children}
      {shown === null ? isPlanning && <Loading /> : show(shown.plan)}
    </ActionDialog>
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

/** Without `max`, the year takes six digits. */
export const TIME_INPUT = { type: 'datetime-local', step: '1', max: '9999-12-31T23:59:59' } as const

/** The value is the field's own text, in the browser's time zone. A conversion after each key would erase a year that
 *  is half typed. */
export function TimeField({ label, hint, value, set, ...attributes }: Omit<TextFieldProps, 'type'>) {
  return (
    <Field label={label} hint={hint}>
      <input {...TIME_INPUT} {...attributes} value={value} onInput={inputOf(set)} />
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

interface CheckboxProps {
  readonly checked: boolean
  readonly disabled?: boolean
  readonly set: (checked: boolean) => void
  readonly children: ComponentChildren
}

export function Checkbox({ checked, disabled = false, set, children }: CheckboxProps) {
  return (
    <label class="check">
      <input type="checkbox" checked={checked} disabled={disabled} onChange={() => set(!checked)} />
      {children}
    </label>
  )
}

export function SearchInput({ label, hint = 'Search by name', value, set }: InputProps) {
  return <input type="search" placeholder={hint} aria-label={label} value={value} onInput={inputOf(set)} />
}
