// JSON as a tree that can be folded. Long lists are shown in parts, so that a large value does not freeze the page.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import {
  isArray,
  isObject,
  JsonNumber,
  parseJson,
  type Json as Tree
} from '../../../../protocol/schema-formats/base/json-tree.ts'

const SHOWN = 100
const OPEN_DEPTH = 2

/** Parses a JSON object or array. Returns undefined for any other text, because that text is easier to read
 *  unparsed. */
export function parsedJson(text: string): Tree | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined
  try {
    return parseJson(text)
  } catch {
    return undefined
  }
}

interface JsonProps {
  readonly value: Tree
  readonly name?: string
  readonly depth?: number
}

export function Json({ value, name, depth = 0 }: JsonProps) {
  const label =
    name === undefined ? (
      ''
    ) : (
      <>
        <span class="name">{name}</span>:{' '}
      </>
    )
  if (!isObject(value) && !isArray(value)) {
    return (
      <div>
        {label}
        {value instanceof JsonNumber ? (
          <span class="number">{value.text}</span>
        ) : (
          <span class={typeof value}>{JSON.stringify(value)}</span>
        )}
      </div>
    )
  }
  const entries = [...value.entries()]
  const [open, close] = isArray(value) ? ['[', ']'] : ['{', '}']
  if (entries.length === 0)
    return (
      <div>
        {label}
        {open}
        {close}
      </div>
    )
  return <Folded label={label} open={open} close={close} entries={entries} depth={depth} />
}

interface FoldedProps {
  readonly label: ComponentChildren
  readonly open: string
  readonly close: string
  readonly entries: readonly [string | number, Tree][]
  readonly depth: number
}

function Folded({ label, open, close, entries, depth }: FoldedProps) {
  const [isOpen, setOpen] = useState(depth < OPEN_DEPTH)
  const [shown, setShown] = useState(SHOWN)
  const onToggle = (event: Event): void => setOpen((event.currentTarget as HTMLDetailsElement).open)
  return (
    <details open={isOpen} onToggle={onToggle}>
      <summary>
        {label}
        {open}
        {!isOpen && (
          <>
            {' '}
            <span class="muted">{entries.length}</span> {close}
          </>
        )}
      </summary>
      {isOpen && (
        <>
          <div class="nested">
            {entries.slice(0, shown).map(([key, each]) => (
              <Json key={key} name={String(key)} value={each} depth={depth + 1} />
            ))}
            {entries.length > shown && (
              <button class="small" onClick={() => setShown(shown * 10)}>
                {entries.length - shown} more
              </button>
            )}
          </div>
          {close}
        </>
      )}
    </details>
  )
}
