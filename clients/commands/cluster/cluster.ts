// moldau cluster: the brokers, the controller, and partitions that need attention.
import type { Command } from 'commander'
import { clusterState } from '../../admin/brokers.ts'
import { bytesText, plural } from '../../admin/quantities.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printJson, printLine, printTable } from '../base/print.ts'
import { defineCanStop } from './can-stop.ts'
import { defineMoves } from './moves.ts'

export function define(command: Command): void {
  withOutput(withConnection(command)).action(show)
  defineMoves(command)
  defineCanStop(command)
}

async function show(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const state = await withRemote(flags, clusterState)
  if (flags.output === 'json') return printJson(state)
  printLine(
    `cluster ${state.clusterId}: ${plural(state.topics, 'topic')}, ${plural(state.partitions, 'partition')} including internal ones`
  )
  printLine(
    `${plural(state.outOfSync, 'partition')} with a replica out of sync, ${state.withoutLeader} without a leader\n`
  )
  const cells = state.brokers.map(each => {
    const role = each.isController ? `${each.state}, controller` : each.state
    const [used, free] = [each.bytes, each.freeBytes].map(bytes =>
      bytes === null || bytes < 0 ? null : bytesText(bytes)
    )
    return [each.id, each.address, role, each.leaders, each.replicas, used, free]
  })
  printTable(['BROKER', 'ADDRESS', 'STATE', 'LEADS', 'REPLICAS', 'DATA', 'FREE'], cells)
}
