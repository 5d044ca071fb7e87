// The runbooks for the loss of one node or of its files: docs/troubleshooting/disks.md and outage.md, and
// docs/running/scale.md.
import { cpSync, readdirSync, renameSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { TOPIC } from '../../../scripts/soak/load.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { needsUnix } from '../../systems.ts'
import { Application, PARTITIONS, Site } from './site.ts'

test('a disk fails with static voters, a node is replaced, and a disk fails with dynamic voters', async t => {
  const site = await Site.start(t, 3)
  const application = await Application.start(t, site)
  await site.loseDisks(3)
  await application.continues()
  await site.start(3)
  await site.inSync(1, 2, 3)

  await site.loseDisks(2)
  site.nodes.configure(4, 'broker,controller', [1, 3, 4], ...site.settings)
  await site.start(4)
  await site.run('cluster replace 2 4')
  await site.inSync(1, 3, 4)

  await site.loseDisks(1)
  site.nodes.configure(1, 'broker,controller', [1, 3, 4], ...site.settings)
  await site.start(1)
  t.match(await site.run('quorum add 1'), /node 1 is a voter already/)
  await site.inSync(1, 3, 4)
  t.strictSame(await application.finish(), [])
})

test(
  'a node loses its journal, a part of a log, or its metadata, or returns on an old snapshot',
  needsUnix('SIGTERM'),
  async t => {
    const site = await Site.start(t, 3)
    const application = await Application.start(t, site)
    const directory = site.nodes.directory(1)
    const snapshot = join(temporaryDirectory(), 'data')
    const restartAfter = async (signal: NodeJS.Signals, damage: () => void): Promise<string> => {
      await site.nodes.end(1, signal)
      damage()
      const output = await site.nodes.start(1)
      await site.inSync(1, 2, 3)
      await application.continues()
      return output
    }
    const remove = (name: string) => rmSync(join(directory, name), { recursive: true })
    t.match(await restartAfter('SIGKILL', () => remove('unreplayed-journal')), /journal-lost/)
    const cutLog = (): void => {
      cpSync(directory, snapshot, { recursive: true })
      const log = join(directory, `${TOPIC}-0`)
      truncateSync(join(log, readdirSync(log).find(name => name.endsWith('.log'))!), 100)
    }
    t.match(await restartAfter('SIGTERM', cutLog), /log-corrupt/)
    t.match(await restartAfter('SIGKILL', () => remove('__cluster_metadata-0')), /metadata-quorum-past-lost/)
    await restartAfter('SIGKILL', () => {
      remove('')
      renameSync(snapshot, directory)
    })
    await site.kill(2)
    t.strictSame(await application.finish(), [])
  }
)

test('a majority is down, and is started with its data', async t => {
  const site = await Site.start(t, 3)
  const application = await Application.start(t, site)
  await site.kill(2, 3)
  await site.diagnosis(/2 of 3 voters are down/)
  await site.start(2, 3)
  t.strictSame(await application.finish(), [])
})

test('no in-sync replica is left, and an unclean election takes the surviving one', async t => {
  // With this policy, a broker that was killed cannot lead, although it has all records.
  const site = await Site.start(t, 3, 'moldau.log.flush.policy=page-cache')
  const application = await Application.start(t, site)
  await site.inSync(1, 2, 3)
  await site.kill(1, 2, 3)
  await site.start(1, 2)
  for (const partition of [...PARTITIONS.map(index => `${TOPIC}:${index}`), '__consumer_offsets:0'])
    await site.run(`topic elect ${partition} --unclean`)
  t.strictSame(await application.finish(), [])
})

test('the only replica loses its journal, which is put back', async t => {
  const site = await Site.start(t, 1)
  const application = await Application.start(t, site)
  const journal = join(site.nodes.directory(1), 'unreplayed-journal')
  const copy = join(temporaryDirectory(), 'journal')
  await site.kill(1)
  renameSync(journal, copy)
  t.match(await site.nodes.start(1), /journal-lost/)
  await site.nodes.end(1, 'SIGTERM')
  rmSync(journal, { recursive: true, force: true })
  renameSync(copy, journal)
  rmSync(join(site.nodes.directory(1), 'records-may-be-lost.txt'))
  await site.start(1)
  t.strictSame(await application.finish(), [])
})

test('a frozen node is killed and started again', needsUnix('SIGSTOP'), async t => {
  const site = await Site.start(t, 3)
  const application = await Application.start(t, site)
  await site.inSync(1, 2, 3)
  site.nodes.freeze(3)
  await site.diagnosis(/^(error|warning|problem).*(node|broker) 3/im)
  await site.kill(3)
  await application.continues()
  await site.start(3)
  await site.inSync(1, 2, 3)
  t.strictSame(await application.finish(), [])
})
