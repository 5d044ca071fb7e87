// This broker's share of `moldau mirror verify`: the partitions that it leads, the groups that it coordinates and, on the
// live broker with the lowest id, settings and permissions. Being behind is no difference.

import type { Difference, MirrorRequest, Verified } from '../../../../protocol/calls/mirror.ts'
import { ignoreFailure, MoldauError } from '../../../../protocol/failure.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { isFirstBroker } from '../../../controller/first-broker.ts'
import type { Job } from '../../backup/jobs.ts'
import type { OwnTopic } from '../context.ts'
import type { Matcher } from '../patterns.ts'
import type { RunningMirror } from '../running.ts'
import { groupDifferences } from './groups.ts'
import { comparePermissions } from './permissions.ts'
import { compareRecords } from './records.ts'
import { compareSettings } from './settings.ts'
import { sidesOf } from './sides.ts'

type Asked = Extract<MirrorRequest, { action: 'verify' }>

const PARTITIONS_AT_ONCE = 4

export async function verifyMirror(
  running: RunningMirror,
  isChosen: Matcher,
  asked: Asked,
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
        ['rights', comparePermissions]
      ] as const)
    : []) {
    const found = await compare(
      running,
      topics.map(each => each.topic.name)
    )
    add(kind, found.differences)
    unchecked.push(...found.unchecked)
  }
  const ofRecords = await comparePartitions(running, topics, asked, job)
  return { ...ofRecords, differences, unchecked, groups: running.groups.knownIn(isChosen).length, hasSettings }
}

/** A partition that fails is left out, so that a change of its leader does not waste the work on the others. */
async function comparePartitions(
  running: RunningMirror,
  topics: readonly OwnTopic[],
  asked: Asked,
  job: Job
): Promise<Pick<Verified, 'partitions' | 'failure'>> {
  const wanted = asked.partitions && new Set(asked.partitions)
  const partitions: Verified['partitions'][number][] = []
  let failure: string | null = null
  const all = await sidesOf(running, topics, name => wanted?.has(name) ?? true, job)
  await severalAtOnce(PARTITIONS_AT_ONCE, all.pairs, async pair => {
    job.reached(`comparing partition ${partitions.length + 1} of ${all.pairs.length}`)
    try {
      partitions.push({ name: pair.name, ...(await compareRecords(pair, asked.isQuick)) })
    } catch (error) {
      ignoreFailure(error)
      failure ??= (error as Error).message
    }
  }).finally(all.close)
  return { partitions, failure }
}
