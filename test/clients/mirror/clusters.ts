// A source and a target in this process, and the command `moldau` for the target.
import type { Test } from 'tap'
import { mirrorCluster, surveyMirrors } from '../../../clients/operations/mirror/requests.ts'
import { type MirrorStatus, statusOf } from '../../../clients/operations/mirror/status.ts'
import { applyTrim } from '../../../clients/operations/partitions/trim.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { eventually } from '../../harness/waiting.ts'
import { brokerWith, type Result, run } from '../commands/command-process.ts'

export const QUICK = { 'moldau.mirror.refresh.interval.ms': 100, 'offsets.topic.num.partitions': 1 }

/** Splits the line at spaces. Words with spaces go into `more`. */
export function commandFor(target: { readonly bootstrap: string }) {
  return (line: string, ...more: string[]): Promise<Result> => run(target, [...line.split(' '), ...more], 'a line\n')
}

/** Waits for a state of the mirror `old`. */
export async function until(remote: Remote, holds: (status: MirrorStatus) => boolean): Promise<MirrorStatus> {
  const ask = async () => statusOf(await surveyMirrors(mirrorCluster(remote)), 'old')
  return (await eventually(ask, found => found !== null && holds(found))) as MirrorStatus
}

/** Whether the copies of all partitions together end at this offset, and nothing is missing. */
export function has(records: number): (status: MirrorStatus) => boolean {
  return ({ state, lagRecords, topics, groups }) =>
    state === 'copying' &&
    lagRecords === 0 &&
    groups.ageMs !== null &&
    topics.flatMap(each => each.partitions).reduce((sum, each) => sum + each.endOffset, 0) === records
}

/** Deletes the records of the first partition before this offset. */
export function trim(remote: Remote, topic: string, offset: number): Promise<void> {
  return applyTrim(remote, [{ topic, partition: 0, from: 0, to: offset, end: offset }])
}

/** The source has the topic `orders` with three records in its first partition. */
export async function twoBrokers(t: Test) {
  const [source, target] = await Promise.all([
    brokerWith(t, { orders: 2, other: 1 }, { settings: QUICK }),
    brokerWith(t, {}, { settings: QUICK })
  ])
  const write = (...values: string[]) =>
    source.broker.produce(
      'orders',
      values.map(value => ({ value, partition: 0 }))
    )
  await write('a', 'b', 'c')
  const create = `mirror create old --from ${source.broker.bootstrap} --topics ord*`
  return { source, target, write, create, moldau: commandFor(target.broker) }
}
