// moldau topic verify: compares the replicas of partitions.
import { type Command, Option } from 'commander'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { nameOf } from '../../operations/balance/layout.ts'
import { parseTopicChoice, partitionsIn, type TopicChoice } from '../../operations/partitions/choice.ts'
import { plural } from '../../operations/quantities.ts'
import { parseByteRate } from '../../operations/records/rate.ts'
import { type ReplicaVerification, verifyReplicas } from '../../operations/replicas/verify.ts'
import { commandText } from '../../operations/shell-command.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printable, printJson, printLine } from '../base/print.ts'
import { parsed, parsedList } from '../base/record-flags.ts'
import { watched } from '../store/watch.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly rate: number
}

const DEFAULT_RATE = '20MB'

const HELP = `
Reads every in-sync replica, and compares what a consumer with read_committed
gets; in a compacted topic, the last record of each key. Clients can stay up. The
exit code is 1 if a replica differs, is out of sync, or could not be read.

Examples:
  moldau topic verify
  moldau topic verify orders:0 --rate 100MB`

export function defineVerify(command: Command): void {
  withOutput(withConnection(command))
    .description('Check that the replicas of each partition have the same records.')
    .argument(
      '[TOPIC...]',
      'a topic, or orders:1 for a partition (default: all)',
      parsedList('TOPIC', parseTopicChoice)
    )
    .addOption(
      new Option('--rate <SIZE>', 'total rate limit in bytes per second, or none')
        .argParser(parsed('--rate', parseByteRate))
        .default(parseByteRate(DEFAULT_RATE), DEFAULT_RATE)
    )
    .addHelpText('after', HELP)
    .action(run)
}

async function run(choices: readonly TopicChoice[], flags: Flags): Promise<void> {
  const found = await withRemote(flags, async remote => {
    const chosen = await partitionsIn(remote, choices.length === 0 ? null : choices)
    return await watched(null, ({ onProgress }) =>
      verifyReplicas(remote, chosen, { bytesPerSecond: flags.rate, onProgress })
    )
  })
  const isComplete = found.unchecked.length === 0
  if (found.differences.length > 0 || !isComplete) process.exitCode = 1
  if (flags.output !== 'json') return print(found, flags)
  const differences = found.differences.map(replica => ({
    ...replica,
    command: rebuildCommand(replica, replica.broker, flags)
  }))
  printJson({ ...found, differences, isComplete })
}

function print(found: ReplicaVerification, flags: Flags): void {
  const { partitions, singleReplicaPartitions, records, differences, unchecked, notes } = found
  const single = singleReplicaPartitions > 0 ? `; skipped ${singleReplicaPartitions} with only one replica` : ''
  printLine(`compared ${plural(partitions, 'partition')} with ${plural(records, 'record')}${single}`)
  for (const replica of differences) {
    const { broker, reference, hasMajority, details } = replica
    const others = `${reference.length === 1 ? 'broker' : 'brokers'} ${reference.join(', ')}`
    printLine(`${nameOf(replica)}: broker ${broker} differs from ${others}`)
    for (const detail of details) printLine(`  ${detail}`)
    if (hasMajority) printLine(`  to rebuild it: ${rebuildCommand(replica, broker, flags)}`)
    else {
      printLine("  no majority shows which is right; look at these offsets with 'moldau dump'")
      for (const id of [broker, ...reference])
        printLine(`  if broker ${id} is wrong: ${rebuildCommand(replica, id, flags)}`)
    }
  }
  for (const note of notes) printLine(`note: ${nameOf(note)}: ${note.text}`)
  for (const note of unchecked) printLine(`not compared: ${nameOf(note)}: ${printable(note.text)}`)
  if (differences.length > 0) printLine(plural(differences.length, 'replica differs', 'replicas differ'))
  else printLine(unchecked.length > 0 ? 'no differences in the rest' : 'no differences')
}

/** Repeats the connection flags, so that the command goes to the same cluster. */
function rebuildCommand({ topic, partition }: TopicPartition, broker: BrokerId, flags: ConnectionFlags): string {
  const connection = (['bootstrap', 'config', 'profile'] as const).flatMap(name => {
    const value = flags[name]
    return value === undefined ? [] : [`--${name}`, value]
  })
  return commandText(['topic', 'rebuild'], [`${topic}:${partition}`], ['--broker', String(broker), ...connection])
}
