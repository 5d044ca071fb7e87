// Finds records step by step: each request searches briefly and returns where to continue. So the page can show the
// progress of a long search, and can stop the search.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { FilterMistake, RecordPage, RecordView } from '../../contract/contract.ts'
import { Empty } from '../components/ui.tsx'
import { get, messageOf, mistakeOf, queryText } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { anywhere, filtersOf } from '../text/conditions.ts'
import { count, plural } from '../text/format.ts'
import { ColumnsButton } from './columns.tsx'
import { DownloadButton } from './download.tsx'
import { FilterNotes, NoteList, notesAfter, ReadAsText, SearchProblem } from './filter-notices.tsx'
import { HistoryNotice } from './key-history.tsx'
import { apiQuery, isNarrowed, type RecordsProps } from './question.ts'
import { RecordList } from './record-list.tsx'

const PAGE = 50

interface Search {
  readonly records: readonly RecordView[]
  readonly searched: number
  readonly left: number
  readonly isRunning: boolean
  readonly error: { readonly text: string; readonly mistake: FilterMistake | null } | null
  readonly about: Pick<RecordPage, 'notes' | 'warnings'>
  /** Continues the search. Null if there is nothing more to search. */
  readonly more: (() => void) | null
  readonly stop: () => void
}

function useSearch({ topic, question }: RecordsProps): Search {
  const [records, setRecords] = useState<readonly RecordView[]>([])
  const [{ searched, left }, setProgress] = useState({ searched: 0, left: 0 })
  const [cursor, setCursor] = useState<string | null>(null)
  const [isRunning, setRunning] = useState(true)
  const [error, setError] = useState<Search['error']>(null)
  const [about, setAbout] = useState<Search['about']>({})
  const stop = useRef(new AbortController())
  const run = async (from: string | null): Promise<void> => {
    const aborter = new AbortController()
    stop.current = aborter
    setRunning(true)
    setError(null)
    let next = from
    let found = 0
    try {
      do {
        const query = { ...apiQuery(question), limit: PAGE - found, cursor: next ?? undefined }
        const path = `topics/${encodeURIComponent(topic)}/records${queryText(query)}`
        const page = await get<RecordPage>(path, aborter.signal)
        found += page.records.length
        next = page.cursor
        setRecords(before => [...before, ...page.records])
        setProgress(before => ({ searched: before.searched + page.searched, left: page.left }))
        setAbout(before => {
          const notes = notesAfter(before.notes, page.notes)
          return {
            warnings: page.warnings ?? before.warnings ?? [],
            ...(notes && { notes })
          }
        })
        setCursor(next)
      } while (next !== null && found < PAGE && !aborter.signal.aborted)
    } catch (failure) {
      if (!aborter.signal.aborted) setError({ text: messageOf(failure), mistake: mistakeOf(failure) })
    }
    if (stop.current === aborter) setRunning(false)
  }
  useEffect(() => {
    void run(null)
    return () => stop.current.abort()
  }, [])
  return {
    records,
    searched,
    left,
    isRunning,
    error,
    about,
    more: cursor === null ? null : () => void run(cursor),
    stop: () => {
      stop.current.abort()
      setRunning(false)
    }
  }
}

export function RecordSearch(props: RecordsProps) {
  const search = useSearch(props)
  const { records, error, isRunning, about } = search
  return (
    <>
      <HistoryNotice {...props} example={records[0]} />
      {error !== null && <SearchProblem {...error} />}
      {records.length === 0 && error === null && <ReadAsText search={props.question.search} />}
      <NoteList texts={about.warnings ?? []} />
      {!isRunning && <FilterNotes notes={about.notes} hasRecords={records.length > 0} />}
      <div class="result-bar">
        <Progress {...search} hasFilter={isNarrowed(props.question)} />
        {(records.length > 0 || props.question.columns !== '') && <ColumnsButton {...props} records={records} />}
        {records.length > 0 && <DownloadButton {...props} records={records} />}
      </div>
      {records.length > 0 && <RecordList {...props} records={records} />}
      {records.length === 0 && !isRunning && error === null && <Nothing {...props} left={search.left} />}
      {search.more !== null && (records.length > 0 || !isRunning) && (
        <button aria-disabled={isRunning} onClick={isRunning ? undefined : search.more}>
          {records.length === 0 ? 'Continue the search' : 'Show more'}
        </button>
      )}
    </>
  )
}

function Progress({ records, searched, left, isRunning, stop, hasFilter }: Search & { hasFilter: boolean }) {
  const total = searched + left
  if (!isRunning) {
    const all = hasFilter
      ? ` found, ${count(searched)} of ${count(total)} searched`
      : ` of ${count(Math.max(total, records.length))}`
    return records.length === 0 ? null : (
      <p class="muted" role="status">
        {plural(records.length, 'record')}
        {all}
      </p>
    )
  }
  return (
    <p class="searching" role="status">
      <progress max={total || 1} value={searched} aria-label="Progress of the search" />
      <span>
        {hasFilter
          ? `${plural(records.length, 'record')} found, ${count(searched)} of ${count(total)} searched`
          : 'Loading…'}
      </span>
      {hasFilter && (
        <button type="button" class="small" onClick={stop}>
          Stop
        </button>
      )}
    </p>
  )
}

function Nothing({ topic, question, left }: RecordsProps & { left: number }) {
  if (left > 0) return <Empty title="Nothing found so far." />
  if (question.search !== '') {
    const asText = anywhere(question.search.trim())
    const isCondition = filtersOf(question.search)[0] !== asText
    return (
      <Empty title="No record matches.">
        <span>
          The search looked in {question.view === 'newest' ? 'all records' : 'all records from that place on'}.
        </span>
        {isCondition && !question.search.startsWith('any=') && (
          <a href={linkTo(['topics', topic], { ...question, search: asText })}>Search for these words as a text</a>
        )}
      </Empty>
    )
  }
  if (question.key !== '') return <Empty title="No record has this key." />
  return question.view === 'time' || question.view === 'offset' ? (
    <Empty title="There are no records at or after this position." />
  ) : (
    <Empty title="The topic has no records yet.">
      <span>Write one with the button above.</span>
    </Empty>
  )
}
