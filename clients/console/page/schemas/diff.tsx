// The difference between two versions of a subject. Long runs of unchanged lines are folded.
import { useState } from 'preact/hooks'
import { pathOf } from '../../contract/paths.ts'
import type { SchemaDiff } from '../../contract/schemas.ts'
import { ListStatus } from '../components/forms.tsx'
import { Terminal } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { REFRESH_MS } from './words.ts'

/** The unchanged lines that are shown before and after a change. */
const AROUND = 8
const SIGNS = { same: ' ', removed: '-', added: '+' } as const

/** Neighbouring lines of one kind are one element, so that a schema of many lines does not freeze the page. */
interface Run {
  readonly kind: keyof typeof SIGNS
  readonly lines: string[]
}

export function Diff({
  subject,
  from,
  to,
  bootstrap
}: {
  subject: string
  from: number
  to: number
  bootstrap: string
}) {
  const { data, error } = useData<SchemaDiff>(pathOf('subject', subject, `/diff/${from}/${to}`), 4 * REFRESH_MS)
  if (data === null) return <ListStatus data={data} error={error} />
  return (
    <>
      <DiffLines lines={data.lines} />
      <Terminal command={commandLine(bootstrap, ['schema', 'diff', subject, from, to])} />
    </>
  )
}

export function DiffLines({ lines: all }: Pick<SchemaDiff, 'lines'>) {
  const runs: Run[] = []
  for (const { kind, text } of all) {
    if (runs.at(-1)?.kind !== kind) runs.push({ kind, lines: [] })
    runs.at(-1)?.lines.push(`${SIGNS[kind]} ${text}\n`)
  }
  const linesOf = (kind: Run['kind']): string => plural(all.filter(each => each.kind === kind).length, 'line')
  return (
    <>
      <p class="schema-head" role="status">
        {runs.every(each => each.kind === 'same')
          ? 'Nothing differs.'
          : `${linesOf('added')} added, ${linesOf('removed')} removed`}
      </p>
      <pre class="schema diff" tabindex={0}>
        {runs.map(({ kind, lines }, index) => {
          if (kind === 'added') return <ins>{lines.join('')}</ins>
          if (kind === 'removed') return <del>{lines.join('')}</del>
          return (
            <Unchanged lines={lines} first={index === 0 ? 0 : AROUND} last={index === runs.length - 1 ? 0 : AROUND} />
          )
        })}
      </pre>
    </>
  )
}

function Unchanged({ lines, first, last }: { lines: readonly string[]; first: number; last: number }) {
  const [isOpen, setOpen] = useState(false)
  const hidden = lines.length - first - last
  if (isOpen || hidden < AROUND) return <span>{lines.join('')}</span>
  return (
    <span>
      {lines.slice(0, first).join('')}
      <button type="button" class="small" onClick={() => setOpen(true)}>
        Show {plural(hidden, 'unchanged line')}
      </button>
      {lines.slice(first + hidden).join('')}
    </span>
  )
}
