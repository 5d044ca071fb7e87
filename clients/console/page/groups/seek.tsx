// The dialog that resets the offsets of a group, with a preview of the records that the group will read again or skip
// in each partition.

import { useState } from 'preact/hooks'
import type { SeekRequest, SeekResult } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { type CommandProps, PreviewDialog, TimeField } from '../components/forms.tsx'
import { type Column, Field, inputOf, Table } from '../components/ui.tsx'
import { NoteList } from '../records/filter-notices.tsx'
import { request } from '../state/api.ts'
import { count, plural, utcOf } from '../text/format.ts'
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
  { name: 'Records, at most', isNumber: true, cell: each => differenceText(each) }
]

function differenceText({ from, skipped, earlierJobs }: Moved): string {
  if (skipped === 0) return from === null ? 'none skipped' : 'no change'
  if (earlierJobs === 'kept' && skipped > 0) return 'earlier jobs kept'
  return skipped < 0 ? `${count(-skipped)} again` : `${count(skipped)} skipped`
}

function requestOf(place: Place, value: string, topics: string): SeekRequest {
  // The comma in `orders:0,2` separates partitions, and that in `orders,2024` topics.
  const tight = topics.replace(/\s*:\s*/g, ':')
  const chosen =
    tight.match(/[^\s,]+:\d+(?:\s*,\s*\d+)*(?![^\s,])|[^\s,]+/g)?.map(each => each.replace(/\s/g, '')) ?? []
  const to = { start: 'start', end: 'end', time: utcOf(value), offset: value }
  return {
    ...(place === 'by' ? { by: value.trim() } : { to: to[place] }),
    ...(chosen.length > 0 && { topics: chosen })
  }
}

export function SeekDialog({ group, isQueue, bootstrap, onClose }: CommandProps & { group: string; isQueue: boolean }) {
  const [place, setPlace] = useState<Place>('time')
  const [value, setValue] = useState('')
  const [topics, setTopics] = useState('')
  const asked = requestOf(place, value, topics)
  const send = (more: SeekRequest) =>
    request<SeekResult>('POST', pathOf('group', group, '/seek'), { ...asked, ...more })
  const show = (result: SeekResult) => <Result result={result} isQueue={isQueue} />
  const choose = (next: Place): void => {
    setPlace(next)
    setValue('')
  }
  const command = commandLine(bootstrap, ['group', 'seek', group], {
    '--to': asked.to,
    '--by': asked.by,
    '--topic': asked.topics
  })
  return (
    <PreviewDialog
      title={`Reset the offsets of ${group}`}
      asked={asked}
      preview={() => send({ dryRun: true })}
      show={show}
      verb={() => 'Reset the offsets'}
      action={async ({ preview = '' }) => show(await send({ preview }))}
      command={command}
      onClose={onClose}
    >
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
      <Value place={place} value={value} set={setValue} />
      <Field label="Only topics" hint="orders, or orders:1 for one partition. Empty: all topics of the group">
        <input spellcheck={false} value={topics} onInput={inputOf(setTopics)} />
      </Field>
    </PreviewDialog>
  )
}

function Value({ place, value, set }: { place: Place; value: string; set: (value: string) => void }) {
  if (place === 'time')
    return <TimeField label="Time" hint="In your time zone" required autofocus value={value} set={set} />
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

function Result({ result, isQueue }: { result: SeekResult; isQueue: boolean }) {
  const { isChanged, members, partitions, warnings = [] } = result
  const running = membersText(members, isQueue)
  return (
    <>
      <NoteList texts={warnings} />
      <p class={isChanged ? 'notice ok' : 'notice'} role="status">
        {isChanged ? `The offsets were reset. ${running}` : `Nothing has changed yet. ${running}`}
      </p>
      <Table
        label="Partitions"
        columns={COLUMNS}
        rows={partitions}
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
