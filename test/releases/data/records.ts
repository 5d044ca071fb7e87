// Writes and reads the records of the archives. The key, value, header and timestamp of a record follow from its offset.
import { createHash } from 'node:crypto'
import type { Message, Producer } from 'kafkajs'
import type { Broker } from '../broker.ts'
import { imported } from '../package.ts'
import { jsonLines, linesOf, type Shell } from '../shell.ts'

interface RecordOptions {
  readonly partition?: number
  /** The value is padded to this size. */
  readonly bytes?: number
}

const FORMAT = '%o|%t|%k|%h|%v'
const SHOWN_CHARACTERS = 80

export const range = (from: number, end: number): number[] => Array.from({ length: end - from }, (_, i) => from + i)
export const timeOf = (offset: number): number => Date.UTC(2026, 0, 1) + offset * 60_000
export const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 16)

export function messageAt(offset: number, { partition = 0, bytes = 0 }: RecordOptions = {}): Message {
  return {
    partition,
    key: `k${offset % 7}`,
    value: `record ${offset} `.padEnd(bytes, 'abcdefg'[offset % 7]),
    headers: { n: String(offset) },
    timestamp: String(timeOf(offset))
  }
}

export async function send(
  producer: Pick<Producer, 'send'>,
  topic: string,
  offsets: readonly number[],
  options?: RecordOptions
): Promise<void> {
  await producer.send({ topic, messages: offsets.map(offset => messageAt(offset, options)) })
}

/** Like `send`, with a new producer. */
export async function produce(
  broker: Broker,
  topic: string,
  offsets: readonly number[],
  options?: RecordOptions
): Promise<void> {
  const producer = await broker.producer()
  await send(producer, topic, offsets, options)
  await producer.disconnect()
}

/** Keeps the output of a failed comparison readable. */
function abbreviated(line: string): string {
  return line.length <= SHOWN_CHARACTERS ? line : `${line.slice(0, SHOWN_CHARACTERS)}... ${digestOf(line)}`
}

/** What `consume` returns for the records at these offsets. */
export function recordsAt(offsets: readonly number[], bytes = 0): string[] {
  return offsets.map(offset => {
    const { key, value } = messageAt(offset, { bytes })
    return abbreviated(`${offset}|${new Date(timeOf(offset)).toISOString()}|${key}|n=${offset}|${value}`)
  })
}

/** `selection` is a topic, optionally followed by flags of `moldau consume`. */
export async function consume(shell: Shell, selection: string): Promise<string[]> {
  return linesOf(await shell.ok(`consume ${selection} --exit --format ${FORMAT}`)).map(abbreviated)
}

/** Reads several topics with one command. The keys of the result are partitions, such as `orders-0`. */
export async function consumePartitions(shell: Shell, ...topics: string[]): Promise<Record<string, string[]>> {
  const partitions: Record<string, string[]> = {}
  for (const line of linesOf(await shell.ok(`consume ${topics.join(' ')} --exit --format %T-%p|${FORMAT}`))) {
    const name = line.slice(0, line.indexOf('|'))
    partitions[name] ??= []
    partitions[name].push(abbreviated(line.slice(name.length + 1)))
  }
  return partitions
}

export interface KeyAndValue {
  readonly key: string
  readonly value: string | null
}

/** The latest value of each key that is not deleted. It does not depend on how far compaction has progressed. */
export function latestValues(records: readonly KeyAndValue[]): Record<string, string> {
  const values = new Map<string, string>()
  for (const { key, value } of records) {
    if (value === null) values.delete(key)
    else values.set(key, value)
  }
  return Object.fromEntries(values)
}

export async function consumeCompacted(shell: Shell, topic: string): Promise<Record<string, string>> {
  return latestValues(jsonLines(await shell.ok(`consume ${topic} --exit -o json`)))
}

/** One offset for each partition; -1 if the group has not committed one. */
export async function committedOffsets(broker: Broker, groupId: string, topic: string): Promise<number[]> {
  const admin = await broker.admin()
  const [found] = await admin.fetchOffsets({ groupId, topics: [topic] })
  await admin.disconnect()
  return found!.partitions.toSorted((a, b) => a.partition - b.partition).map(each => Number(each.offset))
}

/** The offset of the next record that the share group `kitchen` receives. */
export async function nextJobOffset({ bootstrap }: Broker, topic: string): Promise<number | null> {
  const { queue } = await imported('moldau/queue')
  for await (const job of queue(topic, { group: 'kitchen', bootstrap })) return job.offset
  return null
}
