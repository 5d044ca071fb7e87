// moldau topic elect: returns leaderships to the preferred replicas, or elects a replica that lacks records.
import type { Command } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { andMore } from '../../../protocol/listing.ts'
import { nameOf, namesText } from '../../operations/balance/layout.ts'
import {
  type ChosenPartition,
  parseTopicChoice,
  partitionsIn,
  type TopicChoice
} from '../../operations/partitions/choice.ts'
import { completeReplicas, elect, needsElection } from '../../operations/partitions/elections.ts'
import { plural } from '../../operations/quantities.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type ConfirmFlags, confirm, type Question, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { note, printJson, printLine, printTable } from '../base/print.ts'
import { parsedList } from '../base/record-flags.ts'

interface Flags extends ConnectionFlags, OutputFlags, ConfirmFlags {
  readonly unclean?: boolean
  readonly dryRun?: boolean
}

const HELP = `
The preferred leader is the first replica; 'moldau topic move' changes the order.

--unclean is for a partition that has no leader, and whose in-sync replicas will
not return. The records that the elected replica lacks are lost permanently.

Examples:
  moldau topic elect
  moldau topic elect orders:0 --unclean`

const QUESTION_PARTITIONS_MAX = 10

export function defineElect(command: Command): void {
  withOutput(withConnection(command))
    .description('Run a preferred leader election.')
    .argument(
      '[TOPIC...]',
      'a topic, or orders:1 for a partition (default: all)',
      parsedList('TOPIC', parseTopicChoice)
    )
    .option('--unclean', 'elect a replica that is out of sync where there is no leader')
    .option('--dry-run', 'only show the partitions that need an election')
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(run)
}

async function run(choices: readonly TopicChoice[], flags: Flags, command: Command): Promise<void> {
  const type = flags.unclean ? 'unclean' : 'preferred'
  if (flags.unclean && choices.length === 0) command.error('error: --unclean can lose records; name the topics')
  await withRemote(flags, async remote => {
    const chosen = await partitionsIn(remote, choices.length === 0 ? null : choices)
    const due = chosen.filter(each => needsElection(type, each))
    if (flags.dryRun) return printDue(due, flags)
    if (flags.unclean && due.length > 0) await confirm(flags, () => uncleanQuestion(remote, due, flags))
    const elections = await elect(remote, type, due)
    const elected = elections.filter(each => each.refusal === null)
    if (flags.output === 'json') printJson(elections)
    else if (due.length === 0) printLine(nothingDueText(flags))
    else if (elected.length > 0) printLine(`elected ${plural(elected.length, `${type} leader`)}: ${namesText(elected)}`)
    const refusals = elections.flatMap(each => (each.refusal === null ? [] : `${nameOf(each)}: ${each.refusal}`))
    if (refusals.length > 0) throw new MoldauError('ERR_REQUEST_FAILED', refusals.join('\nmoldau: '))
  })
}

function nothingDueText({ unclean }: Flags): string {
  return unclean ? 'each of these partitions has a leader' : 'each partition has its preferred leader'
}

function printDue(due: readonly ChosenPartition[], flags: Flags): void {
  if (flags.output === 'json') printJson(due)
  else if (due.length === 0) printLine(nothingDueText(flags))
  else {
    const cells = due.map(({ topic, partition, leader, replicas, isr }) => {
      return [topic, partition, leader < 0 ? 'none' : `${leader}`, `${replicas}`, `${isr}`]
    })
    printTable(['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'IN SYNC'], cells)
    note('nothing was changed')
  }
}

async function uncleanQuestion(remote: Remote, due: readonly ChosenPartition[], flags: Flags): Promise<Question> {
  const lines = await Promise.all(
    due.slice(0, QUESTION_PARTITIONS_MAX).map(async each => {
      const complete = await completeReplicas(remote, each)
      if (complete.length === 0) return `${nameOf(each)}: no broker is known to have all its records`
      return `${nameOf(each)}: nothing is lost if you start broker ${complete.join(' or ')} instead`
    })
  )
  if (due.length > lines.length) lines.push(andMore(due.length - lines.length))
  return { lines, question: `Lose the records that the running replicas lack, in ${clusterText(remote, flags)}?` }
}
