// Copies the offsets of the groups that this broker coordinates. An offset never points beyond the records that have
// arrived.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import type { GroupRound } from '../../../../protocol/calls/mirror.ts'
import { someOf } from '../../../../protocol/calls/mirror.ts'
import type { StopReason } from '../../../../protocol/calls/mirror-description.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { ErrorCode, errorName, isRetriable } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { stopOf } from '../../../../replication/metadata/mirror-state.ts'
import type { MirrorContext } from '../context.ts'
import { ownEnds } from '../own-ends.ts'
import { Pace } from '../pace.ts'
import { type Matcher, matcherOfList } from '../patterns.ts'
import { deleteGoneOffsets, livingTopics } from './gone-offsets.ts'
import { groupOf, shareGroupOf } from './own-groups.ts'
import { type Findings, obstaclesOf } from './rounds.ts'
import { groupsAt, offsetsAt, type SourceGroup, type SourceOffset } from './source-groups.ts'

export interface Known extends SourceGroup {
  readonly offsets: readonly SourceOffset[]
}

const OTHER_RECORDS: readonly (StopReason | undefined)[] = ['truncated', 'recreated', 'reversing', 'diverged']
const ACTIVE_SHOWN = 100
const HAS_MEMBERS: readonly number[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.NON_EMPTY_GROUP
]

export class GroupCopies {
  /** Slows the rounds while nothing changes at the source. */
  readonly pace: Pace
  readonly #context: MirrorContext
  /** As last read. They are still committed when the source is gone, as further records become committed here. */
  readonly #known = new Map<string, Known>()
  #behind = 0
  #readMs = 0

  constructor(context: MirrorContext) {
    this.#context = context
    this.pace = new Pace(context.parts)
  }

  /** The source's groups with offsets in these topics. */
  knownIn(isChosen: Matcher): Known[] {
    const all = Array.from(this.#known.values(), group => ({
      ...group,
      offsets: group.offsets.filter(each => isChosen(each.topic))
    }))
    return all.filter(each => each.offsets.length > 0)
  }

  figuresFor(isChosen: Matcher): Pick<GroupRound, 'groups' | 'behind' | 'active' | 'digest'> {
    const groups = this.knownIn(isChosen)
    const lines = groups.flatMap(({ groupId, offsets }) => offsets.map(each => lineOf(groupId, each)))
    return {
      groups: groups.length,
      behind: this.#behind,
      active: groups
        .filter(each => each.hasMembers)
        .map(each => each.groupId)
        .slice(0, ACTIVE_SHOWN),
      digest: createHash('sha256').update(lines.sort().join('\n')).digest('base64url')
    }
  }

  async round(): Promise<Findings> {
    const failures: unknown[] = []
    if (this.pace.isDue) await this.#read().catch(error => failures.push(error))
    const findings = await this.#write()
    if (failures.length > 0) throw failures[0]
    return { ...findings, readMs: this.#readMs }
  }

  async #read(): Promise<void> {
    const beganMs = this.#context.parts.clock.monotonicMs()
    const patterns = this.#context.mirror.settings.groups
    if (patterns.trim() === '') this.#known.clear()
    else await this.#readChosen(matcherOfList(patterns))
    this.#readMs = beganMs
  }

  async #readChosen(isChosen: Matcher): Promise<void> {
    const answered = this.pace.begin()
    const source = await this.#context.source()
    await source.metadata([])
    const found = new Map<string, Known>()
    const reads = await Promise.allSettled(
      Array.from(source.brokers.values(), async address => {
        const link = source.linkTo(address)
        const groups = await this.#ownAmong((await groupsAt(link)).filter(each => isChosen(each.groupId)))
        const offsets = await offsetsAt(link, groups)
        for (const group of groups) found.set(group.groupId, { ...group, offsets: offsets.get(group.groupId) ?? [] })
      })
    )
    // Asked afterwards, so that no offset in a topic that was made again is taken for one in the old topic.
    const own = this.#context.topics()
    const all = [...found.values()].flatMap(({ groupId, offsets }) => offsets.map(each => ({ groupId, ...each })))
    const before = new Set(
      [...this.#known.values()].flatMap(({ groupId, offsets }) => offsets.map(each => lineOf(groupId, each)))
    )
    const moved = new Set(
      all.filter(each => own.has(each.topic) && !before.has(lineOf(each.groupId, each))).map(each => each.topic)
    )
    const living = await livingTopics(this.#context, [...moved])
    const isValid = ({ topic }: SourceOffset): boolean => (moved.has(topic) ? living : own).has(topic)
    const failed = reads.find(each => each.status === 'rejected')
    if (failed === undefined) this.#known.clear()
    for (const [groupId, group] of found) this.#known.set(groupId, { ...group, offsets: group.offsets.filter(isValid) })
    if (failed !== undefined) throw failed.reason
    await deleteGoneOffsets(this.#context, groupId => found.get(groupId)?.offsets ?? [])
    if (living.size === 0) answered(all.length)
  }

  /** Throws if one of the groups has no coordinator here, since no broker would report it. */
  async #ownAmong(groups: readonly SourceGroup[]): Promise<SourceGroup[]> {
    const { metadata, channel, nodeId, groups: coordinator } = this.#context.parts
    if (groups.length > 0 && !metadata.image.topicsByName.has(CONSUMER_OFFSETS))
      await channel.autoCreate([CONSUMER_OFFSETS])
    const partitions = metadata.image.topicsByName.get(CONSUMER_OFFSETS)?.partitions
    return groups.filter(({ groupId }) => {
      const leader = partitions?.[coordinator.partitionOf(groupId)]?.leader ?? -1
      if (leader < 0) throw new MoldauError('ERR_REQUEST_FAILED', `group ${groupId} has no coordinator here`)
      return leader === nodeId
    })
  }

  async #write(): Promise<Findings> {
    const isCopied = this.#copiedPartitions()
    const all = Array.from(this.#known.values(), async ({ groupId, isShare, offsets }) => {
      const copied = offsets.filter(isCopied)
      const own = isShare ? await shareGroupOf(this.#context.parts, groupId, copied) : groupOf(this.#context, groupId)
      return { groupId, own, offsets: copied.filter(each => own.toCommit(each, each.offset) !== null) }
    })
    const pending = (await Promise.all(all)).filter(each => each.offsets.length > 0)
    const ends = await ownEnds(
      this.#context.parts,
      pending.flatMap(each => each.offsets)
    )
    const endOf = ({ topic, partition }: SourceOffset) => ends.get(`${topic}-${partition}`)
    this.#behind = pending.filter(group => group.offsets.some(each => each.offset > (endOf(each) ?? -1))).length
    const commits = pending.map(async ({ groupId, own, offsets }) => {
      const limited = offsets.flatMap(each => {
        const offset = endOf(each) === undefined ? null : own.toCommit(each, endOf(each)!)
        return offset === null ? [] : { ...each, offset }
      })
      assert(
        limited.every(each => each.offset <= endOf(each)!),
        'no offset points beyond the copy'
      )
      const isNeeded = limited.length > 0 && this.#context.isRunning
      return { groupId, errorCode: isNeeded ? await own.commit(limited) : ErrorCode.NONE }
    })
    const findings = this.#findingsOf(await Promise.all(commits))
    const unknown = pending.flatMap(each => each.offsets).find(each => endOf(each) === undefined)
    if (unknown === undefined) return findings
    const advice = 'it has no leader, or the brokers lack the permission Describe on it'
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      `the end of ${unknown.topic}-${unknown.partition} here is unknown: ${advice}`
    )
  }

  /** The offsets of a source that has other records than the copy mean nothing here. */
  #copiedPartitions(): (offset: SourceOffset) => boolean {
    const own = this.#context.topics()
    return ({ topic: name, partition }) => {
      const topic = own.get(name)?.topic
      if (topic?.partitions[partition] === undefined) return false
      const reason = stopOf(this.#context.parts.metadata.image, topic.topicId, partition)?.reason
      return !OTHER_RECORDS.includes(reason)
    }
  }

  #findingsOf(outcomes: readonly { groupId: string; errorCode: number }[]): Findings {
    const failed = outcomes.filter(each => each.errorCode !== ErrorCode.NONE)
    const inUse = failed.filter(each => HAS_MEMBERS.includes(each.errorCode))
    const refused = failed.filter(each => !inUse.includes(each))
    const textOf = (each: (typeof failed)[number]) =>
      `the offsets of group ${each.groupId} cannot be committed here: ${errorName(each.errorCode)}`
    const passing = refused.find(each => isRetriable(each.errorCode))
    if (passing) throw new MoldauError('ERR_REQUEST_FAILED', textOf(passing))
    const names = someOf(inUse.map(each => each.groupId))
    const notes = names ? [`${names}: the source's offsets are not copied while the group has members here`] : []
    return { obstacles: obstaclesOf(null, refused.map(textOf)), notes }
  }
}

function lineOf(groupId: string, { topic, partition, offset }: SourceOffset): string {
  return `${groupId} ${topic} ${partition} ${offset}`
}
