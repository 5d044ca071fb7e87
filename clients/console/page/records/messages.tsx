// Shows the records of a topic: the newest records, the records from a given time or offset, or new records as they
// arrive. The URL contains the whole query, so a link shows the same records again.
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { TIME_INPUT } from '../components/forms.tsx'
import { CopyButton, inputOf, Terminal } from '../components/ui.tsx'
import { goTo, type Place } from '../state/router.ts'
import { localInput, plural, utcOf } from '../text/format.ts'
import { LiveRecords } from './live-records.tsx'
import { RECORDS_WRITTEN } from './produce.tsx'
import { commandFor, FORMS, linkFor, type Question, questionIn, type RecordsProps, VIEWS } from './question.ts'
import { RecordSearch } from './record-search.tsx'
import type { KeptSearches } from './searching.ts'

const AN_HOUR_MS = 3_600_000

interface MessagesProps {
  readonly topic: string
  readonly partitions: number
  readonly mayWrite: boolean
  readonly place: Place
  readonly bootstrap: string
}

export function Messages({ topic, partitions, place, bootstrap, mayWrite }: MessagesProps) {
  const question = questionIn(place)
  const key = JSON.stringify(question)
  const props: RecordsProps = { topic, partitions, bootstrap, mayWrite, question }
  const command = commandFor(topic, bootstrap, question)
  const results = useRef<HTMLDivElement>(null)
  const shownKey = useRef(key)
  const [kept] = useState<KeptSearches>(() => new Map())
  const [turn, setTurn] = useState(0)
  const isLive = question.view === 'live'
  const searchAgain = (): void => setTurn(before => before + 1)
  useEffect(() => {
    // Live shows the write anyway, but Back must not lead to a list from before it.
    const onWritten = isLive ? (): void => kept.clear() : searchAgain
    addEventListener(RECORDS_WRITTEN, onWritten)
    return () => removeEventListener(RECORDS_WRITTEN, onWritten)
  }, [isLive])
  const ask = (asked: Question): void => {
    const link = linkFor(topic, asked)
    if (link === linkFor(topic, question)) searchAgain()
    else goTo(link)
  }
  const view = `${turn} ${key}`
  useLayoutEffect(() => {
    if (shownKey.current === key) return
    shownKey.current = key
    // A link or a button among the results has gone with them.
    if (document.activeElement !== document.body) return
    if (!kept.has(view)) scrollTo(0, 0)
    results.current?.focus({ preventScroll: true })
  }, [key])
  return (
    <>
      <QuestionForm {...props} ask={ask} />
      <div class="results" ref={results} tabindex={-1}>
        <h2 class="unseen">Results</h2>
        {isLive ? (
          <LiveRecords key={view} {...props} />
        ) : (
          <RecordSearch key={view} {...props} kept={kept} name={view} />
        )}
      </div>
      {command !== null && <Terminal command={command} />}
    </>
  )
}

function QuestionForm({ partitions, question, ask }: RecordsProps & { readonly ask: (asked: Question) => void }) {
  const [draft, setDraft] = useState(question)
  // The form stays when the question changes, so that its field keeps the focus.
  useLayoutEffect(() => setDraft(question), [JSON.stringify(question)])
  const set = (changes: Partial<Question>): void => setDraft({ ...draft, ...changes })
  const submit = (event: Event): void => {
    event.preventDefault()
    ask(draft)
  }
  const choose = (event: Event): void => {
    const view = (event.currentTarget as HTMLSelectElement).value as Question['view']
    const from = view === 'time' ? utcOf(localInput(new Date(Date.now() - AN_HOUR_MS).toISOString())) : ''
    const next = { ...draft, view, from, until: '' }
    setDraft(next)
    // The views 'time' and 'offset' load nothing until the user has entered a value.
    if (view !== 'time' && view !== 'offset') ask(next)
  }
  return (
    <form class="filter question" role="search" onSubmit={submit}>
      <span class="muted">Show</span>
      <select aria-label="Which records" value={draft.view} onChange={choose}>
        {VIEWS.map(([name, text]) => (
          <option value={name}>{text}</option>
        ))}
      </select>
      <PlaceFields draft={draft} set={set} />
      <input
        type="search"
        class="wide"
        placeholder="Text, or key=a and value.total>=100"
        aria-label="Search in records"
        title="A text that occurs in the key, the value or a header. Or conditions: key=…, value=*part*, value.total>=100, value.status in (paid, sent), header:source exists, timestamp>now-2h. Combine them with and, or, not and brackets."
        spellcheck={false}
        autocapitalize="off"
        value={draft.search}
        onInput={inputOf(search => set({ search }))}
      />
      {partitions > 1 && (
        <input
          type="number"
          min="0"
          max={partitions - 1}
          placeholder="All partitions"
          aria-label={`Partition, from 0 to ${partitions - 1}; empty for all ${plural(partitions, 'partition')}`}
          value={draft.partition}
          onInput={inputOf(partition => set({ partition }))}
        />
      )}
      <button class="main">Search</button>
      <div class="record-forms">
        <FormChoice part="Key" form={draft.keyAs} onChoose={keyAs => ask({ ...draft, keyAs })} />
        <FormChoice part="Value" form={draft.valueAs} onChoose={valueAs => ask({ ...draft, valueAs })} />
        <CopyButton label="Copy link" text={location.href} />
      </div>
    </form>
  )
}

function FormChoice({ part, form, onChoose }: { part: string; form: string; onChoose: (form: string) => void }) {
  return (
    <select aria-label={`${part} as`} value={form} onChange={event => onChoose(event.currentTarget.value)}>
      {FORMS.map(([name, text]) => (
        <option value={name}>
          {part} as {text}
        </option>
      ))}
    </select>
  )
}

function PlaceFields({ draft, set }: { draft: Question; set: (changes: Partial<Question>) => void }) {
  if (draft.view === 'offset') {
    return (
      <input
        type="number"
        min="0"
        required
        autofocus
        aria-label="First offset"
        placeholder="Offset"
        value={draft.from}
        onInput={inputOf(from => set({ from }))}
      />
    )
  }
  if (draft.view !== 'time') return null
  return (
    <>
      <input
        {...TIME_INPUT}
        required
        autofocus
        aria-label="From, in your time zone"
        value={localInput(draft.from)}
        onInput={inputOf(text => set({ from: utcOf(text) }))}
      />
      <span class="muted">to (optional)</span>
      <input
        {...TIME_INPUT}
        aria-label="To, in your time zone; empty for no end"
        value={localInput(draft.until)}
        onInput={inputOf(text => set({ until: utcOf(text) }))}
      />
    </>
  )
}
