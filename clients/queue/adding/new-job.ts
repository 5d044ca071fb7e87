// Checks the arguments of add() and addAll(), and converts them to records.
import { types } from 'node:util'
import { NOT_BEFORE_HEADER } from '../../../protocol/not-before.ts'
import type { OutgoingRecord } from '../../operations/requests/writer.ts'
import type { AddOptions, NewJob } from '../job.ts'
import { checkOptions, DURATION, isObject, type Rule, usageError } from '../options.ts'
import { withTraceHeaders } from './trace-headers.ts'

/** A string is encoded directly into its batch. */
export type JobRecord = OutgoingRecord<string | Uint8Array>

/** The header has at most 15 digits. */
const TIME_MAX_MS = 1e15 - 1
/** An earlier time, which is before 1974, is probably given in seconds, and the job would run at once. */
const TIME_MIN_MS = 1e11

const isData = (value: unknown): boolean => typeof value === 'string' || types.isUint8Array(value)
/** Copies the bytes, because the caller may reuse them before they are sent. */
const bytesOf = (data: string | Uint8Array): Buffer => Buffer.from(data)

const RULES: Readonly<Record<keyof AddOptions, Rule>> = {
  key: { expected: 'a string or bytes', allows: value => value === null || isData(value) },
  delayMs: DURATION,
  at: {
    expected: 'a Date, or milliseconds since 1970',
    allows: value =>
      (types.isDate(value) || (typeof value === 'number' && value >= TIME_MIN_MS)) && Number(value) <= TIME_MAX_MS
  },
  headers: {
    expected: 'an object whose values are strings or bytes',
    allows: value => isObject(value) && Object.values(value).every(isData)
  },
  topic: { expected: 'the name of a topic', allows: value => typeof value === 'string' }
}

export function recordsOf(jobs: readonly NewJob[], topics: readonly string[], now: () => number): JobRecord[] {
  if (!Array.isArray(jobs) || !jobs.every(isObject))
    throw usageError("addAll() needs a list such as [{ value: 'tea' }]")
  return (jobs as readonly NewJob[]).map(({ value, ...options }) => recordOf(value, options, topics, now))
}

export function recordOf(
  value: NewJob['value'],
  options: AddOptions,
  topics: readonly string[],
  now: () => number
): JobRecord {
  if (!isData(value)) throw usageError("a job's value must be a string or bytes; use JSON.stringify() for an object")
  checkOptions(options, RULES)
  const { key = null, delayMs, at, topic = topics.length === 1 ? topics[0] : undefined } = options
  if (topic === undefined || !topics.includes(topic)) {
    throw usageError(`the option 'topic' must name one of the queue's topics: ${topics.join(', ')}`)
  }
  if (delayMs !== undefined && at !== undefined) throw usageError("give either 'delayMs' or 'at', not both")
  const headers = Object.entries(withTraceHeaders(options.headers)).map(([name, data]) => ({
    key: name,
    value: bytesOf(data)
  }))
  if (delayMs !== undefined || at !== undefined) {
    const nowMs = now()
    const dueMs = Math.ceil(Number(at ?? nowMs + delayMs!))
    if (dueMs > nowMs) headers.push({ key: NOT_BEFORE_HEADER, value: bytesOf(String(dueMs)) })
  }
  const content = typeof value === 'string' ? value : bytesOf(value)
  return { topic, key: key === null ? null : bytesOf(key), value: content, headers }
}
