// This broker's share of `moldau mirror verify`: the partitions that it leads, the groups that it coordinates and, on the
// live broker with the lowest id, settings and rights. Being behind is no difference.
import { MoldauError } from '../../../protocol/failure.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import type { Job } from '../../backup/jobs.ts'
import { isFirstBroker } from '../../controller/first-broker.ts'
import type { Matcher } from '../patterns.ts'
import type { Difference, Verified } from '../reports.ts'
import type { RunningMirror } from '../running.ts'
import { groupDifferences } from './groups.ts'
import { compareRecords } from './records.ts'
import { compareRights } from './rights.ts'
import { compareSettings } from './settings.ts'
import { sidesOf } from './sides.ts'

const PARTITIONS_AT_ONCE = 4

export async function verifyMirror(
  running: RunningMirror,
  isChosen: Matcher,
  isQuick: boolean,
  job: Job
): Promise<Verified> {
  if (running.mirror.settings.isPaused)
    throw new MoldauError('ERR_REQUEST_FAILED', `mirror ${running.mirror.name} is paused; resume it first`)
  await running.refresh()
  const topics = [...running.topics().values()].filter(each => isChosen(each.topic.name))
  const differences: Difference[] = []
  const unchecked: string[] = []
  const add = (kind: Difference['kind'], texts: readonly string[]): void => {
    for (const text of texts) differences.push({ kind, text })
  }
  add('groups', await groupDifferences(running, isChosen))
  const hasSettings = isFirstBroker(running.parts)
  for (const [kind, compare] of hasSettings
    ? ([
        ['settings', compareSettings],
        ['rights', compareRights]
      ] as const)
    : []) {
    const found = await compare(
      running,
      topics.map(each => each.topic.name)
    )
    add(kind, found.differences)
    unchecked.push(...found.unchecked)
  }
  const partitions: string[] = []
  let records = 0
  const all = await sidesOf(running, topics, job)
  await severalAtOnce(PARTITIONS_AT_ONCE, all.pairs, async pair => {
    job.reached(`comparing partition ${partitions.length + 1} of ${all.pairs.length}`)
    const found = await compareRecords(pair, isQuick)
    add(
      'records',
      found.differences.map(text => `${pair.name}: ${text}`)
    )
    records += found.records
    partitions.push(pair.name)
  }).finally(all.close)
  return { differences, unchecked, partitions, records, groups: running.groups.knownIn(isChosen).length, hasSettings }
}
