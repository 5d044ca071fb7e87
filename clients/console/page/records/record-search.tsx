// The results of a search, with its progress, the ways to further records, and the reason if there are none.

import { Empty } from '../components/ui.tsx'
import { anywhere, filtersOf } from '../text/conditions.ts'
import { capital, count, plural, time } from '../text/format.ts'
import { ColumnsButton } from './columns.tsx'
import { DownloadButton } from './download.tsx'
import { FilterNotes, NoteList, ReadAsText, SearchProblem } from './filter-notices.tsx'
import { HistoryNotice } from './key-history.tsx'
import { hasOlder, isNarrowed, linkFor, type Question, type RecordsProps } from './question.ts'
import { RecordList } from './record-list.tsx'
import { type Found, type Keeping, useSearch } from './searching.ts'

type Search = ReturnType<typeof useSearch>

export function RecordSearch({ kept, name, ...props }: RecordsProps & Keeping) {
  const search = useSearch(props, { kept, name })
  const { found, error, running, run } = search
  const { records, onward, older } = found
  const { question } = props
  const isRunning = running !== null
  const isSettled = !isRunning && error === null
  return (
    <>
      <HistoryNotice {...props} example={records[0]} />
      {error !== null && <SearchProblem {...error} />}
      {error?.mistake === null && <button onClick={() => run(error.direction)}>Try again</button>}
      {records.length === 0 && error === null && <ReadAsText search={question.search} />}
      <NoteList texts={found.warnings} />
      {!isRunning && <FilterNotes notes={found.notes} hasRecords={records.length > 0} />}
      <div class="result-bar">
        <Progress {...search} hasFilter={isNarrowed(question)} />
        {hasOlder(question) && older?.cursor === null && <span class="muted">No older records</span>}
        {hasOlder(question) && older?.cursor !== null && (
          <button class="small" aria-disabled={isRunning} onClick={() => isRunning || run('older')}>
            Show older
          </button>
        )}
        {(records.length > 0 || question.columns !== '') && <ColumnsButton {...props} records={records} />}
        {records.length > 0 && <DownloadButton {...props} records={records} />}
      </div>
      {records.length > 0 && <RecordList {...props} records={records} />}
      {records.length === 0 && isSettled && <Nothing {...props} found={found} />}
      {onward?.cursor !== null && (records.length > 0 || isSettled) && (
        <button aria-disabled={isRunning} onClick={() => isRunning || run('onward')}>
          {records.length === 0 ? 'Continue the search' : 'Show more'}
        </button>
      )}
    </>
  )
}

function Progress({ found, running, stop, hasFilter }: Search & { hasFilter: boolean }) {
  const { records, searched, onward, older } = found
  const left = (onward?.left ?? 0) + (older?.left ?? 0)
  const amount = plural(records.length, 'record')
  const filtered = `${amount} found, ${count(searched)} of ${count(searched + left)} searched`
  if (running === null) {
    // Offsets that are left may have no record, or one of another time.
    const total = `${left > 0 ? 'at most ' : ''}${count(records.length + left)}`
    return records.length === 0 ? null : (
      <p class="muted" role="status">
        {hasFilter ? filtered : `${amount} of ${total}`}
      </p>
    )
  }
  return (
    <p class="searching" role="status">
      <progress max={searched + left || 1} value={searched} aria-label="Progress of the search" />
      <span>{hasFilter ? filtered : 'Loading…'}</span>
      {hasFilter && (
        <button type="button" class="small" onClick={stop}>
          Stop
        </button>
      )}
    </p>
  )
}

/** Such as " from offset 5 on". Empty if the question is about the whole log. */
function rangeText({ view, from, until }: Question): string {
  const timeText = (text: string): string => (Number.isNaN(Date.parse(text)) ? text : time(Date.parse(text)))
  if (view === 'offset' && from !== '') return ` from offset ${from} on`
  if (view !== 'time') return ''
  if (until !== '') return ` ${from === '' ? 'before' : `from ${timeText(from)} to`} ${timeText(until)}`
  return from === '' ? '' : ` from ${timeText(from)} on`
}

function Nothing({ topic, question, mayWrite, found }: RecordsProps & { found: Found }) {
  if (found.onward?.cursor !== null) return <Empty title="Nothing found so far." />
  const { search, key, partition } = question
  const range = rangeText(question)
  const place = `${partition === '' ? '' : ` in partition ${partition}`}${range}`
  // The warnings say which records could not be read.
  const isWhole = found.warnings.length === 0
  if (search !== '') {
    const scope = `${key === '' ? '' : ' of this key'}${place}`
    const asText = anywhere(search.trim())
    const isCondition = filtersOf(search)[0] !== asText
    const everywhere = linkFor(topic, { ...question, view: 'newest', key: '', partition: '' })
    return (
      <Empty title="No record matches.">
        <span>
          The search looked in {scope === '' ? 'all records' : `the records${scope}`}
          {isWhole ? '' : ' that could be read'}.
        </span>
        {scope !== '' && <a href={everywhere}>Search all records</a>}
        {isCondition && !search.startsWith('any=') && (
          <a href={linkFor(topic, { ...question, search: asText })}>Search for these words as a text</a>
        )}
      </Empty>
    )
  }
  if (!isWhole) return <Empty title={`No record${key === '' ? '' : ' of this key'} could be read${place}.`} />
  if (key !== '') return <Empty title={`No record${place} has this key.`} />
  if (range !== '') return <Empty title={`There are no records${place}.`} />
  const owner = partition === '' ? 'the topic' : `partition ${partition}`
  // Offsets without records are those of aborted transactions, or of compacted records.
  return (
    <Empty title={`${capital(owner)} has no records${found.searched === 0 ? ' yet' : ''}.`}>
      {mayWrite && <span>Write one with the button above.</span>}
    </Empty>
  )
}
