// moldau topic rebuild: replaces the replicas on one broker by new copies.
import type { Command } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { nameOf, namesText } from '../../operations/balance/layout.ts'
import { parseTopicChoice, partitionsIn, type TopicChoice } from '../../operations/partitions/choice.ts'
import { rebuildReplica } from '../../operations/replicas/rebuild.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import { type ConnectionFlags, clusterText, withConnection, withRemote } from '../base/connection-flags.ts'
import { printLine } from '../base/print.ts'
import { parsedList } from '../base/record-flags.ts'
import { numberBetween } from '../base/settings-text.ts'
import { watched } from '../store/watch.ts'

interface Flags extends ConnectionFlags, ConfirmFlags {
  readonly broker: number
}

const HELP = `
The replica stops leading and leaves the ISR, so the others must satisfy
min.insync.replicas. Its files stay in a directory that ends with -stray. The
command waits until the new replica is in sync; Ctrl-C does not stop the copy.

Example:
  moldau topic rebuild orders:0 --broker 2`

export function defineRebuild(command: Command): void {
  withConnection(command)
    .description('Rebuild a replica by copying the partition from the other replicas.')
    .argument('<TOPIC...>', 'a topic, or orders:1 for a partition', parsedList('TOPIC', parseTopicChoice))
    .requiredOption('--broker <ID>', 'the broker whose replica is replaced', numberBetween(0, 2 ** 31 - 1))
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(run)
}

async function run(choices: readonly TopicChoice[], flags: Flags): Promise<void> {
  const { broker } = flags
  await withRemote(flags, async remote => {
    const chosen = await partitionsIn(remote, choices)
    const onBroker = chosen.filter(partition => partition.replicas.includes(broker))
    if (onBroker.length === 0) {
      throw new MoldauError('ERR_UNKNOWN_NAME', `broker ${broker} has no replica of ${namesText(chosen)}`)
    }
    await confirm(flags, () => ({
      lines: [`consumers will not get the records that only broker ${broker} has`],
      question: `Rebuild ${namesText(onBroker)} on broker ${broker} of ${clusterText(remote, flags)}?`
    }))
    for (const place of onBroker) {
      await watched(null, ({ onProgress }) => rebuildReplica(remote, { ...place, broker }, onProgress))
      printLine(`rebuilt ${nameOf(place)} on broker ${broker}`)
    }
  })
}
