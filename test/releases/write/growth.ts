// Writes the archives for data/growth.test.ts. Each continues the history of the one before it.
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../harness/waiting.ts'
import { ONLY_VOTER, startNode, startSecondAndThird, waitForThreeVoters } from '../data/growth.ts'
import { produceLabelled, waitForReplicas } from '../data/labelled.ts'
import { range } from '../data/records.ts'
import type { Workspace, Writer } from './workspace.ts'

const LOG_DIRECTORIES = ['data-1', 'data-2', 'data-3']
const GROWN = { orders: 3, __consumer_offsets: 3 }

export const writeGrowth: Writer = async (t, workspace) => {
  await writeOneNode(t, workspace)
  await writeGrownQuorum(t, workspace)
  await writeChosenMinIsr(t, workspace)
  await writeSecondCluster(t, workspace)
}

/** Nobody has chosen the replication factor of `orders`, and that of `pinned` is 1. */
async function writeOneNode(t: Test, workspace: Workspace): Promise<void> {
  const first = await startNode(t, workspace.directory, 1)
  await first.ok('topic create orders -p 1')
  await first.ok('topic create pinned -p 1 -r 1')
  await produceLabelled(first, 'orders', range(0, 9))
  await first.ok('group seek billing --create --topic orders --to 4')
  await first.kill()
  workspace.pack('one-node.tgz', 'data-1')
}

/** Two nodes have joined, and node 3 has replaced its voter after losing its disk. Node 1 lacks the last records. */
async function writeGrownQuorum(t: Test, workspace: Workspace): Promise<void> {
  const { directory } = workspace
  const first = await startNode(t, directory, 1)
  const [second, lost] = await startSecondAndThird(t, directory)
  await waitForThreeVoters(first)
  await waitForReplicas(first, GROWN)
  await lost.kill()
  rmSync(join(directory, 'data-3'), { recursive: true })
  const third = await startNode(t, directory, 3)
  await waitForReplicas(third, GROWN)
  await first.stop()
  await produceLabelled(second, 'orders', range(9, 12))
  await Promise.all([second.stop(), third.stop()])
  workspace.pack('grown-quorum.tgz', ...LOG_DIRECTORIES)
}

async function writeChosenMinIsr(t: Test, workspace: Workspace): Promise<void> {
  const [second, third] = await startSecondAndThird(t, workspace.directory)
  await second.ok('config set broker min.insync.replicas=1')
  await Promise.all([second.stop(), third.stop()])
  workspace.pack('chosen-min-isr.tgz', ...LOG_DIRECTORIES)
}

/** An emptied node 1 has started a cluster of its own, and has stopped when the others contacted it. */
async function writeSecondCluster(t: Test, workspace: Workspace): Promise<void> {
  const { directory } = workspace
  rmSync(join(directory, 'data-1'), { recursive: true })
  const first = await startNode(t, directory, 1, ONLY_VOTER)
  await startSecondAndThird(t, directory)
  await until(() => existsSync(join(directory, 'data-1/moldau-second-cluster')) && !first.program.isRunning)
  workspace.pack('second-cluster.tgz', 'data-1')
}
