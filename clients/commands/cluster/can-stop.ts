// moldau cluster can-stop: the check before a node is restarted.
import type { Command } from 'commander'
import type { BrokerId } from '../../../protocol/types.ts'
import { stopFactsOf, stopObstacle } from '../../operations/stop-check.ts'
import { type ConnectionFlags, withConnection, withRemote } from '../base/connection-flags.ts'
import { printLine } from '../base/print.ts'
import { parsedList } from '../base/record-flags.ts'
import { repeatUntilDone, waitOption } from '../base/waiting.ts'
import { parseNodeId } from './moves.ts'

/** A cluster that does not answer must not hold up a shutdown for long. */
const LIMITS = { requestTimeoutMs: 10_000, apiTimeoutMs: 10_000 }

export function defineCanStop(cluster: Command): void {
  withConnection(cluster.command('can-stop'))
    .description(
      'Exit with 0 if a node can be stopped while partitions keep min.insync.replicas and the quorum keeps its ' +
        'majority.'
    )
    .argument(
      '<NODE...>',
      'node ids; several are restarted one at a time, in this order',
      parsedList('NODE', parseNodeId)
    )
    .addOption(waitOption('how long to wait until the nodes can stop'))
    .action(async (nodes: readonly BrokerId[], _: unknown, command: Command) => {
      const flags = command.optsWithGlobals<ConnectionFlags & { readonly wait: number }>()
      // Each attempt connects again, so the wait ends when the address of the cluster no longer exists.
      await repeatUntilDone(flags.wait, async () => stopObstacle(await withRemote(flags, stopFactsOf, LIMITS), nodes))
      printLine(`node ${nodes.join(', ')} can stop`)
    })
}
