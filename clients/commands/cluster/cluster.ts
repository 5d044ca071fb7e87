// moldau cluster: the brokers, the controller, and partitions that need attention.

import type { Command } from 'commander'
import { type ClusterState, clusterState } from '../../operations/checks/cluster-state.ts'
import { type NamedFinding, ordered } from '../../operations/checks/finding.ts'
import { type CheckName, diagnose, readerFor, runChecks } from '../../operations/checks/index.ts'
import { bytesText, plural } from '../../operations/quantities.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { afterWaiting } from '../../operations/requests/what-answers.ts'
import { type ConnectionFlags, type OutputFlags, withConnection, withOutput } from '../base/connection-flags.ts'
import { type PatienceFlags, printFinding, withImpatientRemote, withPatience } from '../base/findings.ts'
import { printJson, printLine, printTable } from '../base/print.ts'
import { defineCanRollBack } from './can-roll-back.ts'
import { defineCanStop } from './can-stop.ts'
import { defineMoves } from './moves.ts'

const CHECKS: readonly CheckName[] = ['partitions', 'disks', 'store', 'queues', 'transactions']

export function define(command: Command): void {
  withPatience(withOutput(withConnection(command))).action(show)
  defineMoves(command)
  defineCanStop(command)
  defineCanRollBack(command)
}

async function show(flags: ConnectionFlags & OutputFlags & PatienceFlags): Promise<void> {
  const state = await withImpatientRemote(flags, read)
  if (flags.output === 'json') return printJson(state)
  for (const each of state.findings) printFinding(each)
  if (state.findings.length > 0) printLine('')
  printLine(
    `cluster ${state.clusterId}: ${plural(state.topics, 'topic')}, ${plural(state.partitions, 'partition')} including internal ones`
  )
  printLine(partitionsText(state))
  printLine('')
  const cells = state.brokers.map(each => {
    const fenced = each.state === 'fenced' && each.condition !== 'fenced' ? ['fenced'] : []
    const role = [each.condition, ...fenced, ...(each.isController ? ['controller'] : [])].join(', ')
    const [used, free] = [each.bytes, each.freeBytes].map(bytes =>
      bytes === null || bytes < 0 ? null : bytesText(bytes)
    )
    return [each.id, each.address, role, each.leaders, each.replicas, used, free]
  })
  printTable(
    ['BROKER', 'ADDRESS', 'STATE', state.hasController ? 'LEADS' : 'LED BEFORE', 'REPLICAS', 'DATA', 'FREE'],
    cells
  )
}

async function read(
  remote: Remote,
  silenceMs: number
): Promise<ClusterState & { readonly findings: readonly NamedFinding[] }> {
  const diagnosis = await diagnose(remote, silenceMs)
  const end = new AbortController()
  let cancel = (): void => {}
  try {
    const [reader, checker] = await Promise.all([
      readerFor(remote, diagnosis, end.signal),
      readerFor(remote, diagnosis, end.signal)
    ])
    // In a large cluster the checks take longer than this command should.
    cancel = afterWaiting(silenceMs, () => checker.close())
    const [state, others] = await Promise.all([clusterState(reader, diagnosis), runChecks(checker, diagnosis, CHECKS)])
    return { ...state, findings: ordered(diagnosis.causes, others.filter(isUrgent)) }
  } finally {
    cancel()
    end.abort()
  }
}

/** Warnings about the future are left to `moldau doctor`. This command says nothing about what was not checked. */
function isUrgent({ check, level, isUnchecked }: NamedFinding): boolean {
  return (
    level === 'problem' || (level === 'warning' && !isUnchecked && (check === 'queues' || check === 'transactions'))
  )
}

function partitionsText({ outOfSync, withoutLeader, withLeaderDown }: ClusterState): string {
  if (outOfSync === null) return 'replicas out of sync and partitions without a leader: not known without a controller'
  const down = withLeaderDown === 0 ? '' : `${withLeaderDown} with a leader that does not respond`
  const leaders = [
    ...(withoutLeader === 0 && down ? [] : [`${withoutLeader} without a leader`]),
    ...(down ? [down] : [])
  ]
  return [`${plural(outOfSync, 'partition')} with a replica out of sync`, ...leaders].join(', ')
}
