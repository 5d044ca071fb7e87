// The dialog that resets the offsets of a group, with a preview of the records that the group will read again or skip
// in each partition.

import { useState } from 'preact/hooks'
import type { SeekRequest, SeekResult } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { type Column, Dialog, Field, inputOf, Problem, Table, Terminal, useAction } from '../components/ui.tsx'
import { NoteList } from '../records/filter-notices.tsx'
import { request } from '../state/api.ts'
import { count, localInput, plural, utcOf } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'

const PLACES = [
  ['time', 'A time'],
  ['start', 'The first record'],
  ['end', 'The end: skip everything'],
  ['by', 'Back or forward from here'],
  ['offset', 'An offset']
] as const

type Place = (typeof PLACES)[number][0]
type Moved = SeekResult['partitions'][number]

const COLUMNS: readonly Column<Moved>[] = [
  { name: 'Topic', cell: each => each.topic },
  { name: 'Partition', isNumber: true, cell: each => each.partition },
  { name: 'Now', isNumber: true, cell: each => count(each.from) },
  { name: 'Then', isNumber: true, cell: each => count(each.to) },
  { name: 'Records', isNumber: true, cell: each => differenceText(each) }
]

function differenceText({ from, to, earlierJobs }: Moved): string {
  if (from === null || from === to) return 'no change'
  if (earlierJobs === 'kept' && from < to) return 'earlier jobs kept'
  return from > to ? `${count(from - to)} again` : `${count(to - from)} skipped`
}

function requestOf(place: Place, value: string, topics: string): SeekRequest {
  const chosen = topics.split(/[\s,]+/).filter(each => each !== '')
  return {
    ...(place === 'by' ? { by: value } : { to: place === 'start' || place === 'end' ? place : value }),
    ...(chosen.length > 0 && { topics: chosen })
  }
}

export function SeekDialog({
  group,
  isQueue,
  bootstrap,
  onClose
}: {
  group: string
  isQueue: boolean
  bootstrap: string
  onClose: () => void
}) {
  const [place, setPlace] = useState<Place>('time')
  const [value, setValue] = useState('')
  const [topics, setTopics] = useState('')
  const [result, setResult] = useState<SeekResult | null>(null)
  const { isBusy, error, run } = useAction()
  const asked = requestOf(place, value, topics)
  const change =
    <T,>(set: (value: T) => void) =>
    (next: T): void => {
      set(next)
      setResult(null)
    }
  const submit = (event: Event): void => {
    event.preventDefault()
    const body = { ...asked, dryRun: result === null }
    void run(async () => setResult(await request('POST', pathOf('group', group, '/seek'), body)))
  }
  const choose = (next: Place): void => {
    change(setPlace)(next)
    setValue('')
  }
  const command = commandLine(bootstrap, ['group', 'seek', group], {
    '--to': asked.to,
    '--by': asked.by,
    '--topic': asked.topics
  })
  return (
    <Dialog title={`Reset the offsets of ${group}`} onClose={onClose}>
      <form onSubmit={submit}>
        <Field label="Continue at">
          <select
            value={place}
            onChange={(event: Event) => choose((event.currentTarget as HTMLSelectElement).value as Place)}
          >
            {PLACES.map(([name, text]) => (
              <option value={name}>{text}</option>
            ))}
          </select>
        </Field>
        <Value place={place} value={value} set={change(setValue)} />
        <Field label="Only topics" hint="orders, or orders:1 for one partition. Empty: all topics of the group">
          <input spellcheck={false} value={topics} onInput={inputOf(change(setTopics))} />
        </Field>
        {error !== null && <Problem text={error} />}
        <NoteList texts={result?.warnings ?? []} />
        {result !== null && <Result result={result} isQueue={isQueue} />}
        <Terminal command={command} />
        <footer>
          {result?.isChanged ? (
            <button type="button" class="main" onClick={onClose}>
              Close
            </button>
          ) : (
            <button class="main" disabled={isBusy}>
              {result === null ? 'Preview' : 'Reset the offsets'}
            </button>
          )}
        </footer>
      </form>
    </Dialog>
  )
}

function Value({ place, value, set }: { place: Place; value: string; set: (value: string) => void }) {
  if (place === 'time') {
    return (
      <Field label="Time" hint="In your time zone">
        <input
          type="datetime-local"
          required
          autofocus
          value={localInput(value)}
          onInput={inputOf(text => set(utcOf(text)))}
        />
      </Field>
    )
  }
  if (place === 'offset') {
    return (
      <Field label="Offset">
        <input type="number" min="0" required value={value} onInput={inputOf(set)} />
      </Field>
    )
  }
  if (place !== 'by') return null
  return (
    <Field label="Distance" hint="-2h, +30m, -100 or +100 records">
      <input required value={value} onInput={inputOf(set)} />
    </Field>
  )
}

function Result({ result: { isChanged, members, partitions }, isQueue }: { result: SeekResult; isQueue: boolean }) {
  const running = membersText(members, isQueue)
  return (
    <>
      <p class={isChanged ? 'notice ok' : 'notice'} role="status">
        {isChanged ? `The offsets were reset. ${running}` : `Nothing has changed yet. ${running}`}
      </p>
      <Table
        label="Partitions"
        columns={COLUMNS}
        rows={partitions.slice(0, 200)}
        keyOf={(each: Moved) => `${each.topic} ${each.partition}`}
      />
    </>
  )
}

function membersText(members: number, isQueue: boolean): string {
  if (members === 0) return 'Its next members start there.'
  if (isQueue)
    return `Stop its ${plural(members, 'running member')} first, because the offsets of a share group can only be reset without members.`
  return `${plural(members, 'running member')} continue${members === 1 ? 's' : ''} there.`
}
