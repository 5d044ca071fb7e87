// moldau quorum: shows the voters and the observers of the metadata quorum, and changes the voters.

import { type Command, InvalidArgumentError } from 'commander'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { addressText } from '../../operations/requests/addresses.ts'
import {
  addVoter,
  describeQuorum,
  type QuorumMember,
  removeVoter,
  upgradeQuorum
} from '../../operations/requests/quorum.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printJson, printLine, printTable } from '../base/print.ts'
import type { RecoverFlags } from './quorum-recover.ts'

const UPGRADED = 'raised kraft.version to 1: from now on, a voter whose disk is replaced must be added again'

export function define(command: Command): void {
  withOutput(withConnection(command.command('describe')))
    .description('Show the voters and the observers, with their offsets in the metadata log.')
    .action(describe)
  withConnection(command.command('add'))
    .description('Make a running controller a voter. Raises kraft.version to 1 if necessary.')
    .argument('<NODE>', 'its node.id', nodeIdOf)
    .action((nodeId: number, flags: ConnectionFlags) =>
      change(flags, async remote =>
        (await addVoter(remote, nodeId)) ? `added voter ${nodeId}` : `node ${nodeId} is a voter already`
      )
    )
  withConnection(command.command('remove'))
    .description('Remove a running or dead node from the voters. Raises kraft.version to 1 if necessary.')
    .argument('<NODE>', 'its node.id', nodeIdOf)
    .action((nodeId: number, flags: ConnectionFlags) =>
      change(flags, async remote =>
        (await removeVoter(remote, nodeId)) ? `removed voter ${nodeId}` : `node ${nodeId} is not a voter`
      )
    )
  withConnection(command.command('upgrade'))
    .description('Raise kraft.version to 1, which allows changing the voters. This cannot be undone.')
    .action((flags: ConnectionFlags) =>
      change(flags, async remote => {
        await upgradeQuorum(remote)
        return 'the voters can change'
      })
    )
  defineRecover(command.command('recover'))
}

function defineRecover(command: Command): void {
  command
    .description('Make a stopped node the only voter, after a majority of the voters is permanently lost.')
    .argument('[FILE]', "the node's settings, as for start")
    .option('--dry-run', 'show what may be lost, and change nothing')
    .option('--lost <NODES>', 'the ids of all lost nodes, such as 2,3 (default: the other voters)', text =>
      text.split(',').map(nodeIdOf)
    )
    .option('--metadata-from <DIRECTORY>', "use this copy of another survivor's newer __cluster_metadata-0")
    .option('--keep-min-isr', 'do not lower min.insync.replicas while replicas are missing')
    .option(
      '--set <key=value>',
      'a setting, as for start; may be repeated',
      (text, earlier: string[]) => [...earlier, text],
      []
    )
    .addOption(yesOption())
    .action(async (file: string | undefined, flags: RecoverFlags) =>
      (await import('./quorum-recover.ts')).recover(file, flags)
    )
}

function nodeIdOf(text: string): number {
  if (!/^\d{1,10}$/.test(text)) throw new InvalidArgumentError('expected a node id, such as 2')
  return Number(text)
}

async function describe(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const quorum = await withRemote(flags, describeQuorum)
  if (flags.output === 'json') return printJson(quorum)
  const { leaderId, leaderEpoch, highWatermark, kraftVersion, voters, observers } = quorum
  // Uses the newest fetch timestamp as the leader's current time. This works because the leader reports the current
  // time as its own last fetch timestamp.
  const nowMs = Math.max(...[...voters, ...observers].map(each => each.lastFetchTimestamp))
  const rowOf = ({ nodeId, directoryId, lag, lastFetchTimestamp, listeners }: QuorumMember, role: string) => [
    nodeId,
    nodeId === leaderId ? 'leader' : role,
    listeners.map(addressText).join(',') || '-',
    directoryId === ZERO_UUID ? '-' : directoryId,
    lag,
    lastFetchTimestamp < 0 ? 'never' : `${Math.floor((nowMs - lastFetchTimestamp) / 1000)} s ago`
  ]
  printLine(`leader ${leaderId}, epoch ${leaderEpoch}, high watermark ${highWatermark}, kraft.version ${kraftVersion}`)
  printTable(
    ['NODE', 'ROLE', 'CONTROLLER', 'DIRECTORY', 'LAG', 'FETCHED'],
    [...voters.map(each => rowOf(each, 'voter')), ...observers.map(each => rowOf(each, 'observer'))]
  )
}

/** Runs `work`, prints the line that it returns, and then prints the voters. */
async function change(flags: ConnectionFlags, work: (remote: Remote) => Promise<string>): Promise<void> {
  await withRemote(flags, async remote => {
    const before = await describeQuorum(remote)
    printLine(await work(remote))
    const { kraftVersion, voters } = await describeQuorum(remote)
    if (kraftVersion > before.kraftVersion) printLine(UPGRADED)
    const needed = Math.floor(voters.length / 2) + 1
    printLine(`voters: ${voters.map(each => each.nodeId).join(', ')}; the cluster needs ${needed} of them`)
  })
}
