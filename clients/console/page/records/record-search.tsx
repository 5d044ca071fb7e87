// Finds records step by step: each request searches briefly and returns where to continue. So the page can show the
// progress of a long search, and can stop the search.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { RecordPage, RecordView } from '../../contract/contract.ts'
import { Empty, Problem } from '../components/ui.tsx'
import { get, messageOf, queryText } from '../state/api.ts'
import { count, plural } from '../text/format.ts'
import { apiQuery, type RecordsProps } from './question.ts'
import { RecordList } from './record-list.tsx'

const PAGE = 50

interface Search {
  readonly records: readonly RecordView[]
  readonly searched: number
  readonly left: number
  readonly isRunning: boolean
  readonly error: string | null
  /** Continues the search. Null if there is nothing more to search. */
  readonly more: (() => void) | null
  readonly stop: () => void
}

function useSearch({ topic, question }: RecordsProps): Search {
  const [records, setRecords] = useState<readonly RecordView[]>([])
  const [{ searched, left }, setProgress] = useState({ searched: 0, left: 0 })
  const [cursor, setCursor] = useState<string | null>(null)
  const [isRunning, setRunning] = useState(true)
  const [error, setError] = useState<string | null>(null)
  const stop = useRef(new AbortController())
  const run = async (from: string | null): Promise<void> => {
    const aborter = new AbortController()
    stop.current = aborter
    setRunning(true)
    setError(null)
    let [next, found] = [from, 0]
    try {
      do {
        const query = { ...apiQuery(question), limit: PAGE - found, cursor: next ?? undefined }
        const path = `topics/${encodeURIComponent(topic)}/records${queryText(query)}`
        const page = await get<RecordPage>(path, aborter.signal)
        found += page.records.length
        next = page.cursor
        setRecords(before => [...before, ...page.records])
        setProgress(before => ({ searched: before.searched + page.searched, left: page.left }))
        setCursor(next)
      } while (next !== null && found < PAGE && !aborter.signal.aborted)
    } catch (failure) {
      if (!aborter.signal.aborted) setError(messageOf(failure))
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
    more: cursor === null ? null : () => void run(cursor),
    stop: () => {
      stop.current.abort()
      setRunning(false)
    }
  }
}

export function RecordSearch(props: RecordsProps) {
  const search = useSearch(props)
  const { records, error, isRunning } = search
  return (
    <>
      {error !== null && <Problem text={error} />}
      <Progress {...search} hasFilter={props.question.search !== ''} />
      {records.length > 0 && <RecordList {...props} records={records} />}
      {records.length === 0 && !isRunning && error === null && <Nothing {...props} left={search.left} />}
      {search.more !== null && !isRunning && (
        <button onClick={search.more}>{records.length === 0 ? 'Continue the search' : 'Show more'}</button>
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

function Nothing({ question, left }: RecordsProps & { left: number }) {
  if (left > 0) return <Empty title="Nothing found so far." />
  if (question.search !== '') {
    return (
      <Empty title="No record matches.">
        <span>
          The search looked in {question.view === 'newest' ? 'all records' : 'all records from that place on'}.
        </span>
      </Empty>
    )
  }
  return question.view === 'time' || question.view === 'offset' ? (
    <Empty title="There are no records at or after this position." />
  ) : (
    <Empty title="The topic has no records yet.">
      <span>Write one with the button above.</span>
    </Empty>
  )
}
