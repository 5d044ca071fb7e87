// The query that selects which records a view of a topic shows. It can be converted to the view's URL, to a query for
// /api, and to the equivalent `moldau consume` command.

import { quoted } from '../../../operations/records/filter/syntax.ts'
import { linkTo, type Place } from '../state/router.ts'
import { filtersOf } from '../text/conditions.ts'
import { commandLine, flag } from '../text/terminal.ts'

export const VIEWS = [
  ['newest', 'Newest first'],
  ['time', 'From a time'],
  ['offset', 'From an offset'],
  ['start', 'From the start'],
  ['live', 'Live']
] as const

export const FORMS = [
  ['', 'detected'],
  ['text', 'stored'],
  ['int64', 'int64'],
  ['uuid', 'UUID'],
  ['utf16', 'UTF-16'],
  ['utf16le', 'UTF-16LE'],
  ['utf16be', 'UTF-16BE'],
  ['msgpack', 'MessagePack']
] as const

export interface Question {
  readonly view: (typeof VIEWS)[number][0]
  /** A time in UTC, or an offset. */
  readonly from: string
  readonly until: string
  readonly search: string
  readonly partition: string
  /** One of FORMS. */
  readonly keyAs: string
  readonly valueAs: string
  /** For the history of a key: its bytes in base64, or the place of a record that has it. */
  readonly key: string
  readonly columns: string
}

export interface RecordsProps {
  readonly topic: string
  readonly partitions: number
  readonly bootstrap: string
  readonly mayWrite: boolean
  readonly question: Question
}

export function questionIn({ query }: Place): Question {
  const view = VIEWS.find(([name]) => name === query.get('view'))?.[0] ?? 'newest'
  return {
    view,
    from: query.get('from') ?? '',
    until: query.get('until') ?? '',
    search: query.get('search') ?? '',
    partition: query.get('partition') ?? '',
    keyAs: query.get('keyAs') ?? '',
    valueAs: query.get('valueAs') ?? '',
    key: query.get('key') ?? '',
    columns: query.get('columns') ?? ''
  }
}

export function linkFor(topic: string, question: Question): string {
  const { view, from, until } = question
  return linkTo(['topics', topic], {
    ...question,
    view: view === 'newest' ? '' : view,
    from: view === 'time' || view === 'offset' ? from : '',
    until: view === 'time' ? until : ''
  })
}

export const isNarrowed = ({ search, key }: Question): boolean => search !== '' || key !== ''

/** The query of /api/topics/:topic/records. */
export function apiQuery({ view, from, until, search, partition, keyAs, valueAs, key, columns }: Question) {
  const place = view === 'newest' || view === 'live' ? undefined : view === 'start' ? 'start' : from || 'start'
  return {
    order: view === 'newest' ? 'newest' : undefined,
    from: place,
    to: view === 'time' && until !== '' ? until : undefined,
    // The form asks for the records of these times, and not for a place in the log.
    exact: view === 'time' ? 'true' : undefined,
    partition: partition === '' ? undefined : partition,
    filter: filtersOf(search),
    keyAs,
    valueAs,
    key,
    columns
  }
}

/** Whether the view begins at a place that other records may precede. */
export const hasOlder = ({ view, from }: Question): boolean =>
  (view === 'time' || view === 'offset') && from !== '' && from !== '0'

/** The query for the records before the beginning of the view, the nearest first. */
export function olderQuery(question: Question) {
  return { ...apiQuery(question), order: 'newest', from: undefined, to: question.from }
}

/** Null if no command selects the same records. */
export function commandFor(
  topic: string,
  bootstrap: string,
  question: Question,
  flags: readonly string[] = []
): string | null {
  const { view, key } = question
  const { from, to, partition, filter } = apiQuery(question)
  const ofKey = key === '' ? [] : keyFilters(question)
  if (ofKey === null) return null
  return commandLine(bootstrap, ['consume', topic, ...flag('--exit', view !== 'live'), ...flags], {
    '--from': view === 'newest' && !isNarrowed(question) ? '-50' : from,
    '--to': to,
    '-p': partition,
    '--filter': [...ofKey, ...filter],
    '--key-as': question.keyAs,
    '--value-as': question.valueAs
  })
}

/** Null with a form, because the command would not print the stored bytes. */
export function exportCommandFor(topic: string, bootstrap: string, question: Question): string | null {
  if (question.keyAs !== '' || question.valueAs !== '') return null
  const view = question.view === 'newest' ? 'start' : question.view
  return commandFor(topic, bootstrap, { ...question, view }, ['--decode', '-o', 'json'])
}

/** Null if the key is no text, or is only known by its record. */
function keyFilters({ key, keyAs }: Question): readonly string[] | null {
  try {
    const bytes = Uint8Array.from(atob(key), each => each.charCodeAt(0))
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
    return keyAs !== '' || /\p{C}/u.test(text) ? null : [`key=${quoted(text).replaceAll('*', '\\*')}`]
  } catch {
    return null
  }
}
