// Three nodes under transactional load are killed and lose their disks. Three new ones are restored from MinIO, by a
// command that is killed once.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Kafka } from 'kafkajs'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { previewRestore } from '../../../clients/operations/store/restore.ts'
import type { RestoreReport } from '../../../protocol/calls/store.ts'
import { end, launch, run } from '../../../scripts/kafka/process.ts'
import { optionsOf, QUICK } from '../../broker/features/backup/fixture.ts'
import { TransactionalLoad, UNDER_LOAD } from '../../broker/features/backup/transactional-load.ts'
import { CLI } from '../../harness/processes.ts'
import { expectNoWarning } from '../frame/health.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import { until } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { ExactlyOnceCopy } from './exactly-once-copy.ts'
import { S3Server } from './s3-servers.ts'

interface Load {
  start(kafka: Kafka, bootstrap: string): Promise<void>
  /** Resolves when the store has enough for `check`. */
  covered(preview: () => Promise<RestoreReport>): Promise<void>
  stop(): Promise<void>
  check(remote: Remote, report: RestoreReport, bootstrap: string): Promise<void>
}

export function restoreTransactions(folder: string): Promise<void> {
  return loseAndRestore(folder, new TransactionalLoad(), { ...QUICK, ...UNDER_LOAD })
}

/** As with the defaults, the records are only in the packs of the backup snapshots. */
export function restoreCopy(folder: string): Promise<void> {
  return loseAndRestore(folder, new ExactlyOnceCopy(), { ...UNDER_LOAD, 'group.initial.rebalance.delay.ms': '0' })
}

async function loseAndRestore(folder: string, load: Load, own: Readonly<Record<string, string>>): Promise<void> {
  const server = await S3Server.start('minio', join(folder, 'store'))
  const endings: (() => unknown)[] = [() => server.kill()]
  const url = server.url('lost')
  const start = async (name: string, prefix = 'lost', nodes = 3) => {
    const settings = { ...own, ...server.settings(prefix) }
    const cluster = await startBroker({ kind: 'moldau' }, join(folder, name), settings, nodes)
    endings.push(() => cluster.kill())
    const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, name) })
    endings.push(() => remote.close())
    return { cluster, remote }
  }
  try {
    const old = await start('old')
    endings.push(() => load.stop())
    await load.start(kafkaOf(old.cluster), old.cluster.bootstrap)
    // A cluster's preview leaves out its own snapshots.
    const observer = await start('observer', 'observer', 1)
    await load.covered(async () => (await previewRestore(observer.remote, optionsOf({ url }))) as RestoreReport)
    await Promise.all([old.cluster.kill(), observer.cluster.kill(), load.stop()])
    rmSync(join(folder, 'old'), { recursive: true })

    const { cluster, remote } = await start('new')
    const words = [CLI, 'restore', '--from', url, '--take-over', '-o', 'json', '-b', cluster.bootstrap]
    const preview = (await previewRestore(remote, optionsOf({ url }))) as RestoreReport
    const first = launch(process.execPath, words)
    const hasEnded = once(first, 'exit')
    await until('a topic exists', 60_000, async () => (await remote.metadata(null)).topics.length > 0 || undefined)
    end(first)
    await hasEnded
    const { code, stdout, stderr } = await run(process.execPath, words, { limitMs: 120_000 })
    assert.equal(code, 0, stderr)
    const report = JSON.parse(stdout)
    assert.equal(report.state, 'finished')
    await load.check(remote, report.isChanged ? report : preview, cluster.bootstrap)
    await expectNoWarning(cluster)
  } finally {
    for (const ending of endings.reverse()) await ending()
  }
}
