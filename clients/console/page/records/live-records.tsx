// Shows new records as they arrive, the newest on top. If the topic grows too fast to show all of them, the page shows
// the newest records and the number of skipped ones.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { FilterMistake, RecordPage, RecordView } from '../../contract/contract.ts'
import { Empty } from '../components/ui.tsx'
import { get, messageOf, mistakeOf, queryText } from '../state/api.ts'
import { count, short } from '../text/format.ts'
import { ColumnsButton } from './columns.tsx'
import { FilterNotes, NoteList, notesAfter, ReadAsText, SearchProblem } from './filter-notices.tsx'
import { HistoryNotice } from './key-history.tsx'
import { apiQuery, type RecordsProps } from './question.ts'
import { RecordList } from './record-list.tsx'

const SHOWN_MAX = 200
/** The minimum interval between two requests. */
const INTERVAL_MS = 1000
/** After this long without new records, the view polls less often, to keep the load on an idle broker low. */
const QUIET_MS = 10_000
const QUIET_INTERVAL_MS = 3000

interface Live {
  readonly records: readonly RecordView[]
  readonly arrived: number
  readonly skipped: number
  readonly perSecond: number
  readonly error: { readonly text: string; readonly mistake: FilterMistake | null } | null
  /** Offsets that a filter has not searched yet. */
  readonly left: number
  readonly notes?: RecordPage['notes']
  readonly warnings: readonly string[]
  readonly hasBegun: boolean
  /** Why records have left the list. Unlike a warning, a loss is reported by only one response. */
  readonly losses: readonly string[]
}

const NOTHING: Live = {
  records: [],
  arrived: 0,
  skipped: 0,
  perSecond: 0,
  error: null,
  left: 0,
  warnings: [],
  hasBegun: false,
  losses: []
}

function after(before: Live, page: RecordPage, seconds: number): Live {
  // The first response contains records from before the view was opened, so they do not count as arrivals.
  const arrived = before.hasBegun ? page.records.length + page.skipped : 0
  const { isReplaced, truncated = [] } = page
  const isLost = ({ partition, offset }: RecordView): boolean =>
    isReplaced === true || truncated.some(each => each.partition === partition && each.offset <= offset)
  const kept = before.records.filter(each => !isLost(each))
  const losses = isReplaced
    ? ['the topic was deleted and created again']
    : truncated.map(each => `the records of partition ${each.partition} from offset ${each.offset} on were lost`)
  return {
    records: [...page.records.toReversed(), ...kept].slice(0, SHOWN_MAX),
    arrived: before.arrived + arrived,
    skipped: before.skipped + page.skipped,
    perSecond: arrived / seconds,
    error: null,
    left: page.left,
    notes: notesAfter(before.notes, page.notes),
    warnings: page.warnings ?? [],
    hasBegun: true,
    losses: [...new Set([...before.losses, ...losses])]
  }
}

export function LiveRecords(props: RecordsProps) {
  const { topic, question } = props
  const [live, setLive] = useState(NOTHING)
  const [isPaused, setPaused] = useState(false)
  const cursor = useRef<string | undefined>(undefined)
  // The first response after a pause has the records of the whole pause.
  const lastMs = useRef(performance.now())
  useEffect(() => {
    if (isPaused) return
    const stop = new AbortController()
    const follow = async (): Promise<void> => {
      let busyMs = performance.now()
      while (!stop.signal.aborted) {
        try {
          const query = { ...apiQuery(question), from: undefined, cursor: cursor.current }
          const path = `topics/${encodeURIComponent(topic)}/records/live${queryText(query)}`
          const page = await get<RecordPage>(path, stop.signal)
          if (stop.signal.aborted) return
          const nowMs = performance.now()
          const seconds = Math.max(0.001, (nowMs - lastMs.current) / 1000)
          lastMs.current = nowMs
          if (page.searched > 0) busyMs = nowMs
          cursor.current = page.cursor ?? undefined
          setLive(before => after(before, page, seconds))
        } catch (failure) {
          if (stop.signal.aborted) return
          setLive(before => ({ ...before, error: { text: messageOf(failure, true), mistake: mistakeOf(failure) } }))
        }
        const intervalMs = lastMs.current - busyMs > QUIET_MS ? QUIET_INTERVAL_MS : INTERVAL_MS
        const restMs = intervalMs - (performance.now() - lastMs.current)
        await new Promise(resolve => setTimeout(resolve, Math.max(restMs, INTERVAL_MS / 2)))
        if (document.hidden) await whenVisible()
      }
    }
    void follow()
    return () => stop.abort()
  }, [isPaused])
  // Offsets that were not read may be transaction markers, or have no record.
  const atMost = live.skipped > 0 ? 'at most ' : ''
  return (
    <>
      <HistoryNotice {...props} example={live.records[0]} />
      {live.error !== null && !isPaused && <SearchProblem {...live.error} />}
      {live.records.length === 0 && <ReadAsText search={question.search} />}
      <NoteList texts={[...live.losses, ...live.warnings]} />
      <FilterNotes notes={live.notes} hasRecords={live.records.length > 0} />
      <div class="result-bar">
        <p class="searching">
          <span class={isPaused ? 'muted' : 'pulse'}>
            {isPaused ? 'Paused' : `${short(live.perSecond)} records/s`}, {atMost + count(live.arrived)} since you
            opened this view
            {live.skipped > 0 && `, at most ${count(live.skipped)} not shown`}
            {live.left > 0 && `, ${count(live.left)} still to search`}
          </span>
          <button type="button" class="small" onClick={() => setPaused(!isPaused)}>
            {isPaused ? 'Continue' : 'Pause'}
          </button>
        </p>
        <ColumnsButton {...props} records={live.records} />
      </div>
      {live.records.length === 0 ? (
        live.hasBegun && <Empty title="Waiting for new records…" />
      ) : (
        <RecordList {...props} records={live.records} />
      )}
    </>
  )
}

/** Resolves when the browser tab is visible, so that a hidden tab does not poll for records. */
function whenVisible(): Promise<void> {
  return new Promise(resolve => {
    document.addEventListener('visibilitychange', () => resolve(), { once: true })
  })
}
