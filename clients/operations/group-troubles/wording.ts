// Says what a trouble of a group is, and what to change in the application.
import type { Trouble, TroubledPartition, TroubleKind } from '../../../broker/groups/troubles/facts.ts'
import { escapeControls } from '../../../protocol/control-characters.ts'
import { listed } from '../../../protocol/listing.ts'
import { ageText, plural } from '../quantities.ts'
import { commandText } from '../shell-command.ts'

const SHOWN_RECORDS = 100

interface Words {
  readonly text: string
  readonly advice: string
}

export interface NamedTrouble extends Words {
  readonly kind: TroubleKind
  readonly partitions: TroubledPartition[]
}

export function worded(group: string, trouble: Trouble): NamedTrouble {
  const { text, advice } = WORDS[trouble.kind](trouble, group)
  return { kind: trouble.kind, text: `group ${group} ${text}`, advice, partitions: [...trouble.partitions] }
}

export function kindsOf(troubles: readonly NamedTrouble[] = []): TroubleKind[] {
  return [...new Set(troubles.map(each => each.kind))]
}

const nameOf = ({ topic, partition }: TroubledPartition): string => `${topic}-${partition}`
const names = ({ partitions }: Trouble): string => listed(partitions.map(nameOf))
const places = ({ partitions }: Trouble): string =>
  listed(
    partitions.map(each => `${nameOf(each)} at offset ${each.offset}`),
    2
  )
const clients = (trouble: Trouble): string =>
  listed(
    trouble.clients.map(each => each.name),
    2
  )
const sum = ({ partitions }: Trouble, of: 'records' | 'skipped'): number =>
  partitions.reduce((total, each) => total + each[of], 0)
const waiting = (trouble: Trouble): string => plural(sum(trouble, 'records'), 'record waits', 'records wait')

function seek(group: string, partitions: readonly TroubledPartition[], to: string | number): string {
  const choices = partitions.flatMap(each => ['--topic', `${each.topic}:${each.partition}`])
  return commandText(['group', 'seek'], [group], [...choices, '--to', String(to)])
}

/** The command for the first partition. Each partition needs an offset of its own. */
function seekFirst(group: string, { partitions }: Trouble, by: number): string {
  return seek(group, partitions.slice(0, 1), (partitions[0]?.offset ?? 0) + by)
}

const excuse = (group: string): string => `if this is intended, set moldau.alerts.enable=false on group ${group}`

const WORDS: Record<TroubleKind, (trouble: Trouble, group: string) => Words> = {
  'different-subscriptions': trouble => {
    const each = trouble.clients.map(({ name, topics }) => `${name} reads ${listed(topics) || 'other topics'}`)
    return {
      text: `has members with different subscriptions: ${each.join('; ')}`,
      advice:
        'give each service a groupId of its own, or subscribe all members to the same topics, because kafkajs assigns only the topics of one member'
    }
  },
  unassigned: trouble => ({
    text: `has ${plural(trouble.partitions.length, 'partition')} not assigned to any subscriber: ${names(trouble)}; ${waiting(trouble)}`,
    advice:
      'subscribe all members to the same topics; if they do, restart one member so that new partitions are assigned, or correct your own assigner'
  }),
  'slow-handler': slowHandler,
  'failing-record': failingRecord,
  stalled: (trouble, group) => ({
    text: `does not advance in ${places(trouble)}: ${clients(trouble)} is still a member, but has not moved on for ${ageText(trouble.forMs)}; ${waiting(trouble)}`,
    advice: `look for a handler that hangs (give its calls a timeout), a pause() without resume(), or autoCommit: false without commitOffsets(); if it only works through a long batch, set autoCommitInterval; ${excuse(group)}`
  }),
  'deleted-unread': deletedUnread,
  uncommitted: (trouble, group) => ({
    text: `has committed nothing and does not advance in ${places(trouble)}, where it lags by ${plural(sum(trouble, 'records'), 'record')}${holder(trouble)}`,
    advice: `check that the handler returns and that its offsets are committed (autoCommit or commitOffsets()), and subscribe with fromBeginning: true (auto.offset.reset=earliest); ${excuse(group)}; to store the position of a partition, run ${seekFirst(group, trouble, 0)}`
  })
}

/** Only a member's own report names the record. Otherwise the committed offset may be the start of a batch. */
function failingRecord(trouble: Trouble, group: string): Words {
  const { topic = '', partition = 0, offset = 0 } = trouble.partitions[0] ?? {}
  const show = (count: number): string =>
    commandText(
      ['consume'],
      [topic],
      ['-p', `${partition}`, '--from', `${offset}`, '-n', `${count}`, '--exit', '-o', 'json']
    )
  const start = `keeps failing in ${places(trouble)}: ${clients(trouble)}`
  if (!trouble.isReported) {
    return {
      text: `${start} has given up at least ${plural(trouble.times, 'time')} without committing that record; ${waiting(trouble)}`,
      advice: `find the error or poll timeout in the client's log, and let the handler catch it and put the record aside; if the client commits whole batches, the bad record may be a later one; to see the records, run ${show(SHOWN_RECORDS)}`
    }
  }
  const error = trouble.error ? `, last with "${escapeControls(trouble.error)}"` : ''
  return {
    text: `${start} has tried ${plural(trouble.times, 'time')}${error}; ${waiting(trouble)}`,
    advice: `the consumer continues by itself once its handler succeeds; to see the record, run ${show(1)}; to skip it, run ${seekFirst(group, trouble, 1)}`
  }
}

function holder(trouble: Trouble): string {
  if (trouble.clients.length === 0) return '; a consumer that starts at the end skips them'
  return `: ${clients(trouble)} is still a member, but has not moved on for ${ageText(trouble.forMs)}`
}

function slowHandler(trouble: Trouble): Words {
  const { times, forMs, limitMs, partitions } = trouble
  const where = partitions.length > 0 ? `; it stands in ${places(trouble)}, and ${waiting(trouble)}` : ''
  const remedy =
    'call heartbeat() while the handler works, or raise sessionTimeout and rebalanceTimeout above its longest run (in Java: max.poll.interval.ms)'
  if (times === 0) {
    return {
      text: `has no member since ${clients(trouble)} was silent for its session of ${ageText(limitMs)}: a handler outlasts the session or keeps throwing, or the process is gone${where}`,
      advice: `if the process still runs, look for errors in its log, and give the calls of its handler a timeout; ${remedy}`
    }
  }
  return {
    text: `has a handler that outlasts its session: ${clients(trouble)} was busy for ${ageText(forMs)} with a timeout of ${ageText(limitMs)}, and was removed ${plural(times, 'time')}, so records are handled again${where}`,
    advice: remedy
  }
}

function deletedUnread(trouble: Trouble, group: string): Words {
  const lost = `has lost ${plural(sum(trouble, 'records'), 'record that was', 'records that were')} deleted unread in ${places(trouble)}`
  const retention = "raise the topic's retention above the longest downtime or lag of the group"
  const both = `${retention}, and subscribe with fromBeginning: true (auto.offset.reset=earliest)`
  if (trouble.times === 0) {
    return {
      text: `${lost}; by default, its consumers will skip the remaining records too`,
      advice: `${both}; to continue with the oldest record, run ${seek(group, trouble.partitions, 'start')}`
    }
  }
  const skipped = trouble.partitions.filter(each => each.skipped > 0)
  if (skipped.length === 0) return { text: lost, advice: both }
  return {
    text: `${lost}, and has then skipped ${plural(sum(trouble, 'skipped'), 'record that still exists', 'records that still exist')}`,
    advice: `${both}; to read the skipped records and all later ones, run ${seek(group, skipped, 'start')}`
  }
}
