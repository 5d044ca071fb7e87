// Undeletes a topic under a name that running clients may have taken.

import { stagedName } from '../../../protocol/calls/replacement.ts'
import { type ListedSoftDeletedTopic, lastOfNameNote } from '../../../protocol/calls/undelete.ts'
import { ignoreFailure, isFailure, MoldauError } from '../../../protocol/failure.ts'
import { deletedTopics, previewUndeletion, type Undeletion, undeleteTopic } from '../deleted-topics.ts'
import type { Remote } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import { judgeSpace, surveySpace } from '../store/disk-demand.ts'
import type { Watch } from '../store/jobs.ts'
import { type Effect, expiredEffect, type Recovered } from './effects.ts'
import { forecast, unfinishedNote } from './forecast.ts'
import { boundsOfAll, type Replaced, replaceTopic } from './replace.ts'
import { Requests } from './requests.ts'

/** The recovered topic may have more replicas than one that a client has created. */
const USUAL_REPLICAS = 3

export interface Undeleted extends Replaced {
  readonly name: string
}

interface Wanted extends Undeletion {
  readonly replaces?: boolean | undefined
  readonly ignoresSpace?: boolean | undefined
  readonly keepsOrder?: boolean | undefined
}

export interface UndeleteForecast {
  readonly effects: readonly Effect[]
  readonly notes: readonly string[]
}

/** Rejects if `undeleteOrReplace` would. Changes nothing. */
export async function forecastUndelete(remote: Remote, wanted: Wanted): Promise<UndeleteForecast> {
  const { newName: name = wanted.name, replaces, keepsOrder } = wanted
  if (!replaces && !(name === wanted.name && (await isUnused(remote, name).catch(ignoreFailure)))) {
    const { expired, notes } = await previewUndeletion(remote, wanted)
    return { effects: expired.map(expiredEffect), notes }
  }
  if (replaces && !wanted.ignoresSpace) await checkSpace(remote, name)
  const { present, staged } = await new Requests(remote, { ...wanted, name }).inspect()
  if (staged !== null) return { effects: [], notes: [unfinishedNote(name)] }
  if (wanted.topicId === undefined) lastDeleted((await deletedTopics(remote)).filter(each => each.name === wanted.name))
  const preview = await previewUndeletion(remote, { ...wanted, newName: stagedName(name) })
  const { ends, expired, settings, groups, notes } = preview
  const partitions = ends.map((to, partition) => ({ partition, from: 0, to }))
  const recovered: Recovered = {
    source: 'deleted',
    isOfPresent: false,
    partitions,
    settings,
    gaps: [],
    expired,
    keptFrom: []
  }
  const bounds = await boundsOfAll(remote, name, present?.partitionCount ?? 0)
  return { effects: await forecast(remote, { name, recovered, groups, bounds, keepsOrder }), notes }
}

/** Without `replaces`, only a topic of the old name that was never written to is replaced. A consumer creates such a
 *  topic by asking for its metadata. */
export async function undeleteOrReplace(
  remote: Remote,
  { replaces, ignoresSpace, ...wanted }: Wanted,
  watch: Watch = {}
): Promise<Undeleted> {
  const { name, newName = name } = wanted
  if (replaces && !ignoresSpace) await checkSpace(remote, newName)
  if (replaces) return await undeleteInPlace(remote, wanted, watch)
  try {
    return { ...(await undeleteTopic(remote, wanted)), appended: 0, replacedId: null }
  } catch (error) {
    const mayReplace = isFailure(error) && newName === name && (await isUnused(remote, name).catch(ignoreFailure))
    if (!mayReplace) throw error
    return await undeleteInPlace(remote, wanted, watch)
  }
}

/** Soft-deleted topics do not count as free space, because the recovered topic is one of them. */
async function checkSpace(remote: Remote, name: string): Promise<void> {
  const { present, staged } = await new Requests(remote, { name }).inspect()
  if (present === null || staged !== null) return
  const { disks, sizesOf } = await surveySpace(remote)
  const [info] = await topicsOf(remote, [name])
  const replicas = Math.max(USUAL_REPLICAS, info?.partitions[0]?.replicas.length ?? 0)
  const demands = Array.from(sizesOf(name).values(), bytes => ({ bytes, replicas }))
  const { refusals } = judgeSpace(
    disks.map(each => ({ ...each, deletedBytes: 0 })),
    demands
  )
  if (refusals.length > 0) throw new MoldauError('ERR_REQUEST_FAILED', refusals.join('\n'))
}

async function isUnused(remote: Remote, name: string): Promise<boolean> {
  const { present } = await new Requests(remote, { name }).inspect()
  return present !== null && (await boundsOfAll(remote, name, present.partitionCount)).every(each => each.end === 0)
}

async function undeleteInPlace(remote: Remote, wanted: Wanted, watch: Watch): Promise<Undeleted> {
  const { newName: name = wanted.name, topicId, allowsNewReaders, keepsOrder } = wanted
  const flags = [topicId && `--id=${topicId}`, name !== wanted.name && `--as ${name}`, '--replace']
  const command = ['topic undelete', wanted.name, ...flags.filter(Boolean)].join(' ')
  const notes: string[] = []
  const stage = async (): Promise<null> => {
    const named = (await deletedTopics(remote)).filter(each => each.name === wanted.name)
    if (topicId === undefined && named.length > 1) notes.push(lastOfNameNote(named.length))
    // With an id, the request can be repeated.
    const request = { ...wanted, topicId: topicId ?? lastDeleted(named), newName: stagedName(name) }
    notes.push(...(await remote.persist(() => undeleteTopic(remote, request))).notes)
    return null
  }
  const replaced = await replaceTopic(remote, { name, allowsNewReaders, keepsOrder, command, stage }, watch)
  return { ...replaced, name, notes: [...notes, ...replaced.notes] }
}

/** A repeated command must not append the recovered topic to the one that it has replaced. */
function lastDeleted([last]: readonly ListedSoftDeletedTopic[]): string | undefined {
  if (!last?.isReplaced) return last?.topicId
  const advice = "to recover a further one, take its --id from 'moldau topic list --deleted'"
  throw new MoldauError('ERR_REQUEST_FAILED', `topic ${last.name} has been recovered already; ${advice}`)
}
