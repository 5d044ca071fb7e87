// What the page says about a search: where its filter is wrong, and which fields the records lack.
import type { FilterMistake, RecordPage } from '../../contract/contract.ts'
import { Problem } from '../components/ui.tsx'
import { whyNoCondition } from '../text/conditions.ts'
import { withLocalTimes } from '../text/format.ts'

type Notes = RecordPage['notes']

/** A field is missing only if every request has missed it. A mismatch in any request is an example. */
export function notesAfter(before: Notes, page: Notes): Notes {
  if (before === undefined || page === undefined) return before ?? page
  const isStill = (field: string): boolean => page.some(each => each.kind === 'missing' && each.field === field)
  const kept = before.filter(each => each.kind !== 'missing' || isStill(each.field))
  return [...kept, ...page.filter(each => each.kind !== 'missing' && !kept.some(({ field }) => field === each.field))]
}

const sentence = (text: string): string =>
  (text.endsWith('?') ? text : `${text}.`).replace(
    /^(no|a|the|to|this|expected|put) /,
    start => start.charAt(0).toUpperCase() + start.slice(1)
  )

export function NoteList({ texts }: { texts: readonly string[] }) {
  return (
    <>
      {texts.map(text => (
        <p class="notice warning filter-notice" role="status">
          {sentence(withLocalTimes(text))}
        </p>
      ))}
    </>
  )
}

export function FilterNotes({ notes = [], hasRecords }: { notes: Notes; hasRecords: boolean }) {
  return <NoteList texts={notes.filter(each => each.kind === 'missing' || !hasRecords).map(each => each.text)} />
}

export function Mistake({ mistake, title, level }: { mistake: FilterMistake; title: string; level: string }) {
  const characters = [...mistake.filter]
  const from = characters.slice(mistake.position - 1).join('')
  const marked = /^\S*/.exec(from)?.[0] ?? ''
  return (
    <div class={`notice ${level} filter-notice`} role="alert">
      <strong>{title}</strong>
      <code>
        {characters.slice(0, mistake.position - 1).join('')}
        <mark>{marked || '\u00a0'}</mark>
        {from.slice(marked.length)}
      </code>
      <span>{sentence(mistake.error.replace(/ \(at position \d+\)$/, ''))}</span>
    </div>
  )
}

/** The failure of a request. */
export function SearchProblem({ text, mistake }: { text: string; mistake: FilterMistake | null }) {
  if (mistake === null) return <Problem text={text} />
  return <Mistake mistake={mistake} title="This search cannot be read." level="problem" />
}

/** Warns if the search text resembles a condition, but is searched for as a text. */
export function ReadAsText({ search }: { search: string }) {
  const refusal = whyNoCondition(search)
  if (refusal === null) return null
  const mistake = { error: refusal.message, filter: refusal.filter, position: refusal.position }
  return (
    <Mistake mistake={mistake} title="This is taken as a text, because it is not a valid condition." level="warning" />
  )
}
