// Parts that several pages use: notices, tables, dialogs, and a box that shows the equivalent `moldau` command.

import type { ComponentChildren } from 'preact'
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { messageOf } from '../state/api.ts'
import { CallerContext } from '../state/session.ts'
import { plural, withLocalTimes } from '../text/format.ts'
import { visible } from '../text/visible.ts'

/** Sets the title of the window, and moves the focus to the heading, so that screen readers announce the new page. */
export function Title({ text, children }: { text: string; children?: ComponentChildren }) {
  const heading = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    document.title = `${visible(text)} · moldau`
    heading.current?.focus({ preventScroll: true })
  }, [text])
  return (
    <div class="title">
      <h1 ref={heading} tabindex={-1}>
        {text}
      </h1>
      <div class="actions">{children}</div>
    </div>
  )
}

export function Loading() {
  return (
    <p class="loading" role="status">
      Loading…
    </p>
  )
}

export function Problem({ text }: { text: string }) {
  return (
    <p class="notice problem" role="alert">
      {withLocalTimes(text)}
    </p>
  )
}

/** The placeholder that is shown instead of an empty list. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children}
    </div>
  )
}

/** The placeholder for an empty list of topics or groups. With security, the list may be empty only because the user
 *  may not see its entries. */
export function NoneYet({ things, children }: { things: string; children?: ComponentChildren }) {
  const end = useContext(CallerContext) === null ? 'yet' : 'that you may describe'
  return <Empty title={`There are no ${things} ${end}.`}>{children}</Empty>
}

export interface Column<T> {
  /** Empty for a column of buttons. */
  readonly name: string
  readonly cell: (row: T) => ComponentChildren
  readonly isNumber?: boolean
  /** If true, the column is hidden on narrow screens. */
  readonly isMinor?: boolean
  /** The sort key for /api. Without it, the column cannot be sorted. */
  readonly sort?: string
}

interface TableProps<T> {
  readonly label: string
  readonly columns: readonly Column<T>[]
  readonly rows: readonly T[]
  readonly keyOf: (row: T) => string | number
  readonly sort?: string
  readonly onSort?: (sort: string) => void
}

const ROWS_AT_FIRST = 200

/** For rows without a limit on their number. The rows that are not shown yet are counted. */
export function LongTable<T>(props: TableProps<T>) {
  const [shown, setShown] = useState(ROWS_AT_FIRST)
  const more = props.rows.length - shown
  return (
    <>
      <Table {...props} rows={props.rows.slice(0, shown)} />
      {more > 0 && <button onClick={() => setShown(shown * 4)}>Show more of {plural(more, 'further row')}</button>}
    </>
  )
}

export function Table<T>({ label, columns, rows, keyOf, sort, onSort }: TableProps<T>) {
  const classOf = ({ isNumber, isMinor }: Column<T>): string =>
    `${isNumber ? 'number' : ''} ${isMinor ? 'minor' : ''}`.trim()
  const heading = (column: Column<T>) => {
    const isSorted = column.sort !== undefined && column.sort === sort
    // Names are sorted from A to Z, and numbers in descending order.
    const order = column.sort === 'name' ? 'ascending' : 'descending'
    const arrow = order === 'ascending' ? '↑' : '↓'
    const content =
      column.sort === undefined || onSort === undefined ? (
        column.name || <span class="unseen">Actions</span>
      ) : (
        <button class="sort" onClick={() => onSort(column.sort as string)}>
          {column.name}
          {isSorted ? ` ${arrow}` : ''}
        </button>
      )
    return (
      <th scope="col" class={classOf(column)} aria-sort={isSorted ? order : undefined}>
        {content}
      </th>
    )
  }
  return (
    <div class="scroll" tabindex={0} role="region" aria-label={label}>
      <table>
        <thead>
          <tr>{columns.map(heading)}</tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <tr key={keyOf(row)}>
              {columns.map(column => (
                <td class={classOf(column)} data-label={column.name}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

/** Shows the equivalent `moldau` command, with a button that copies it. */
export function Terminal({ command, configFlag = '--config' }: { command: string; configFlag?: string }) {
  const whole = useContext(CallerContext) === null ? command : `${command} ${configFlag} client.properties`
  return (
    <div class="terminal">
      <span class="label">In the terminal</span>
      <code>{whole}</code>
      <CopyButton text={whole} />
    </div>
  )
}

export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }) {
  const [isCopied, setCopied] = useState(false)
  const copy = async (): Promise<void> => {
    await copyText(text)
    setCopied(true)
    setTimeout(() => setCopied(false), 1500)
  }
  return (
    <button type="button" class="small" onClick={copy}>
      {isCopied ? 'Copied' : label}
    </button>
  )
}

/** Browsers offer the Clipboard API only to pages that are served from localhost or over HTTPS. */
async function copyText(text: string): Promise<void> {
  if (navigator.clipboard !== undefined) return await navigator.clipboard.writeText(text)
  const area = document.createElement('textarea')
  area.value = text
  document.body.append(area)
  area.select()
  document.execCommand('copy')
  area.remove()
}

interface DialogProps {
  readonly title: string
  /** While a request is in flight, Escape does nothing, because its outcome would not be seen. */
  readonly isBusy?: boolean
  readonly onClose: () => void
  readonly children?: ComponentChildren
}

/** The second click of a double click would repeat a fast action, or confirm a preview that nobody has read. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail < 2 || (event.target as Element).closest('button') === null) return
  event.preventDefault()
  event.stopPropagation()
}

/**
 * A dialog that closes with Escape or its button, and then returns the focus to where it was. A click beside it does
 * nothing, and nor does Back in a form, so that no input is lost by accident.
 */
export function Dialog({ title, isBusy, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  // The clean-up of a layout effect runs while the dialog is still in the document.
  useLayoutEffect(() => {
    const shown = dialog.current
    const opener = document.activeElement
    const { navigation } = window as { navigation?: EventTarget }
    const ignoreBack = (event: Event & { navigationType?: string }): void => {
      if (event.navigationType === 'traverse' && shown?.querySelector('form')) event.preventDefault()
    }
    navigation?.addEventListener('navigate', ignoreBack)
    shown?.showModal()
    return () => {
      navigation?.removeEventListener('navigate', ignoreBack)
      shown?.close()
      const target = opener?.isConnected && opener !== document.body ? opener : document.querySelector('h1')
      if (target instanceof HTMLElement) target.focus({ preventScroll: true })
    }
  }, [])
  const onKeyDown = (event: KeyboardEvent): void => {
    const isHeldEnter = event.key === 'Enter' && event.repeat && !(event.target instanceof HTMLTextAreaElement)
    if (isHeldEnter || (event.key === 'Escape' && isBusy)) event.preventDefault()
  }
  // A file input sends `cancel` too.
  const onCancel = (event: Event): void => {
    if (event.target === dialog.current) onClose()
  }
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onCancel={onCancel}
      onKeyDown={onKeyDown}
      onClickCapture={ignoreSecondClick}
    >
      <div class="dialog">
        <header>
          <h2>{title}</h2>
          <button type="button" class="small" aria-label="Close" onClick={onClose}>
            ✕
          </button>
        </header>
        {children}
      </div>
    </dialog>
  )
}

interface ActionState {
  readonly isBusy: boolean
  readonly error: string | null
  readonly run: (work: () => Promise<void>) => Promise<void>
}

/** Runs one action at a time, and stores its error so that the page can show it. */
export function useAction(): ActionState {
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState<string | null>(null)
  // Two events can arrive before the next rendering, and both would find `isBusy` false.
  const isRunning = useRef(false)
  const run = async (work: () => Promise<void>): Promise<void> => {
    if (isRunning.current) return
    isRunning.current = true
    setBusy(true)
    setError(null)
    try {
      await work()
    } catch (failure) {
      setError(messageOf(failure))
    }
    isRunning.current = false
    setBusy(false)
  }
  return { isBusy, error, run }
}

interface FieldProps {
  readonly label: string
  readonly hint?: string | undefined
  readonly children?: ComponentChildren
}

export function Field({ label, hint, children }: FieldProps) {
  return (
    <label class="field">
      <span>{label}</span>
      {children}
      {hint && <small>{hint}</small>}
    </label>
  )
}

export function inputOf(set: (value: string) => void) {
  return (event: Event): void => set((event.currentTarget as HTMLInputElement).value)
}

/** One entry of a list of facts. */
export function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  )
}

/** What the open dialog is about, or null. `reload` is called when it closes, because it may have changed something. */
export function useDialog<T>(reload?: () => void) {
  const [dialog, setDialog] = useState<T | null>(null)
  const close = (): void => {
    setDialog(null)
    reload?.()
  }
  return [dialog, setDialog, close] as const
}
