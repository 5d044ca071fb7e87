// The runbooks for the loss of a whole cluster: docs/running/backup.md and mirror.md. They lose the newest records, but
// none from before the last backup or the last comparison, and the group skips nothing.
import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Test, test } from 'tap'
import { GROUP, type Notes, TOPIC } from '../../../scripts/soak/load.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { Application, PARTITIONS, Site } from './site.ts'

/** The committed offset of each partition, or -1. */
async function committedAt({ kafka }: Site): Promise<number[]> {
  const admin = kafka.admin()
  await admin.connect()
  const topics = await admin.fetchOffsets({ groupId: GROUP }).finally(() => admin.disconnect())
  return PARTITIONS.map(index => Number(topics[0]?.partitions.find(each => each.partition === index)?.offset ?? -1))
}

const firstCommits = (site: Site) =>
  eventually(
    () => committedAt(site),
    offsets => offsets.every(each => each > 0),
    { pauseMs: 200 }
  )

/** Removes the lost records from the ledger, and runs the application on the new cluster. */
async function continueAt(t: Test, site: Site, notes: Notes, safeOffsets: readonly number[]): Promise<void> {
  const committed = await committedAt(site)
  for (const [partition, { length }] of (await site.logs()).entries()) {
    t.ok(
      safeOffsets[partition]! <= committed[partition]! && committed[partition]! <= length,
      'the group has kept its position'
    )
    notes.acked[partition] = notes.acked[partition]!.filter(each => each.baseOffset < length)
    notes.consumed[partition] = new Map([...notes.consumed[partition]!].filter(([offset]) => offset < length))
  }
  const application = await Application.start(t, site, notes)
  t.strictSame(await application.finish(), [])
}

test('a lost cluster is restored from its backup', async t => {
  const store = pathToFileURL(temporaryDirectory())
  const site = await Site.start(t, 1, `moldau.remote.store=${store}`)
  const application = await Application.start(t, site)
  const safeOffsets = await firstCommits(site)
  await site.run('store backup')
  await application.continues()
  await application.loseCluster()
  const restored = await Site.start(t, 1, `moldau.remote.store=${store}`)
  await restored.run(`restore --from ${store} --take-over`)
  await continueAt(t, restored, application.notes, safeOffsets)
})

test('an application moves to a mirror, which is reversed, and fails over when that cluster is lost', async t => {
  const first = await Site.start(t, 1)
  const second = await Site.start(t, 1)
  const before = await Application.start(t, first)
  await second.run(`mirror create old --from ${first.brokers} --topics ${TOPIC}`)
  t.strictSame(await before.finish(), [])
  await second.run('mirror promote old')
  const moved = await Application.start(t, second, before.notes)
  await first.run(`mirror create back --from ${second.brokers} --topics ${TOPIC} --reverse`)
  await moved.continues()
  const safeOffsets = await firstCommits(second)
  await until(async () => (await committedAt(first)).every((offset, index) => offset >= safeOffsets[index]!))
  await moved.loseCluster()
  await first.run('mirror promote back --now')
  await continueAt(t, first, moved.notes, safeOffsets)
})

test('the only replica of each partition is lost, and returns from the backup', async t => {
  const site = await Site.start(t, 1, `moldau.remote.store=${pathToFileURL(temporaryDirectory())}`)
  const before = await Application.start(t, site)
  const safeOffsets = await firstCommits(site)
  t.strictSame(await before.finish(), [])
  await site.run('store backup')
  await site.nodes.end(1, 'SIGTERM')
  const checkpoints = ['moldau-synced-end-checkpoint', 'recovery-point-offset-checkpoint', '.kafka_cleanshutdown']
  for (const name of [...PARTITIONS.map(index => `${TOPIC}-${index}`), ...checkpoints])
    rmSync(join(site.nodes.directory(1), name), { recursive: true, force: true })
  await site.start(1)
  await continueAt(t, site, before.notes, safeOffsets)
})

test('a lost cluster starts on copies of its directories', async t => {
  const site = await Site.start(t, 3)
  const application = await Application.start(t, site)
  const safeOffsets = await firstCommits(site)
  const directories = site.ids.map(id => site.nodes.directory(id))
  // The files of killed nodes are what simultaneous file system snapshots contain.
  await site.kill(...site.ids)
  const safeEnds = application.notes.acked.map(each => each.at(-1)!.baseOffset + each.at(-1)!.count)
  for (const each of directories) cpSync(each, `${each}-copy`, { recursive: true })
  await site.start(...site.ids)
  await application.continues()
  await application.loseCluster()
  for (const each of directories) renameSync(`${each}-copy`, each)
  await site.start(...site.ids)
  await site.inSync(...site.ids)
  await eventually(
    () => site.logs(),
    logs => logs.every(({ length }, index) => length >= safeEnds[index]!)
  )
  await continueAt(t, site, application.notes, safeOffsets)
})
