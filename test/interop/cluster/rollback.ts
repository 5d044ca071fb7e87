// The steps of the upgrade suite around its rollback: the check with its commands, and the restore from the backup.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import type { RollbackReport } from '../../../clients/operations/rollback-check.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { checkPartition, groupLag, readPartition } from '../../../scripts/soak/check.ts'
import type { Notes } from '../../../scripts/soak/load.ts'
import { CLI } from '../../harness/processes.ts'

/** Returns the URL. */
export function newStore(directory: string): string {
  mkdirSync(directory)
  return pathToFileURL(directory).href
}

export async function moldau(bootstrap: string, line: string, program = CLI): Promise<void> {
  const { code, stdout, stderr } = await run(process.execPath, [program, ...line.split(' '), '-b', bootstrap])
  assert.equal(code, 0, `moldau ${line}\n${stdout}${stderr}`)
}

/** The findings that make a rollback unsafe. */
export async function obstaclesTo(release: string, bootstrap: string): Promise<RollbackReport['findings']> {
  const words = ['cluster', 'can-roll-back', release, '-o', 'json', '--patience', '10s', '-b', bootstrap]
  const { code, stdout, stderr } = await run(process.execPath, [CLI, ...words])
  assert.notEqual(stdout, '', stderr)
  const obstacles = (JSON.parse(stdout) as RollbackReport).findings.filter(each => each.level !== 'note')
  assert.equal(code, obstacles.length === 0 ? 0 : 1)
  return obstacles
}

/** Restores a new cluster of `program` from the store, and compares it with the ledger. */
export async function expectRestored(program: string, directory: string, store: string, notes: Notes): Promise<void> {
  const ownStore = newStore(`${directory}-store`)
  const nodes = await layOutAnywhere({
    directory,
    brokers: 3,
    set: [`moldau.remote.store=${ownStore}`]
  })
  const cluster = new LocalCluster({ nodes, command: [process.execPath, program] })
  try {
    await cluster.start()
    await moldau(`${nodes[0]!.host}:${nodes[0]!.port}`, `restore --from ${store}`, program)
    for (const partition of notes.acked.keys())
      assert.deepEqual(checkPartition(partition, await readPartition(cluster, partition), notes).slice(0, 20), [])
    assert.equal(await groupLag(cluster, notes.acked.length), 0)
  } finally {
    await cluster.kill()
  }
}
