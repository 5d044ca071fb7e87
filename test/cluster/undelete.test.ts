// kafkajs deletes a topic of three broker processes, and the commands bring it back or erase it.
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'tap'
import { run } from '../clients/commands/command-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { shows } from '../harness/shows.ts'
import { until } from '../harness/waiting.ts'
import { kafkaOf, local } from './local.ts'

test('a deleted topic comes back after a kill of all nodes, beside a new one of its name', {
  timeout: 240_000
}, async t => {
  const directory = temporaryDirectory()
  const { cluster } = await local(t, { directory, set: ['offsets.topic.num.partitions=1'] })
  await cluster.start()
  const moldau = (line: string, input = '') => run(cluster, line.split(' '), input)
  await moldau('topic create orders -p 2 -r 3 -s retention.ms=-1 -s moldau.deletion.protection=true')
  await moldau('produce orders', 'a\nb\n')
  await moldau('consume orders --exit -g billing')
  await moldau('produce orders', 'c\n')
  shows(t, await moldau('topic delete orders'), { code: 1, err: /moldau.deletion.protection forbids/ })
  await moldau('topic alter orders -u moldau.deletion.protection')

  const admin = kafkaOf(cluster, 'cleaner').admin()
  await admin.connect()
  await admin.deleteTopics({ topics: ['orders'] })
  t.notOk((await admin.listTopics()).includes('orders'))
  t.strictSame(await admin.fetchOffsets({ groupId: 'billing' }), [])
  await admin.createTopics({ topics: [{ topic: 'orders', replicationFactor: 3 }] })
  await admin.disconnect()
  await moldau('produce orders', 'new\n')
  await Promise.all(cluster.processes.map(each => each.kill()))
  await cluster.start()

  t.match((await moldau('topic list --deleted')).out, /\norders +2 +[1-9]\d+ B .* User:ANONYMOUS .* cleaner /)
  shows(t, await moldau('topic undelete orders'), { code: 1, err: /a topic orders exists; .* --as/ })
  shows(t, await moldau('topic undelete orders --as a/b'), { code: 1, out: '' })
  shows(t, await moldau('topic undelete orders --as old'), { code: 0, out: 'undeleted orders as old\n', err: '' })
  t.equal((await moldau('consume old --exit -g billing')).out, 'c\n')
  t.equal((await moldau('consume orders --exit -g billing')).out, 'new\n')
  t.match((await moldau('topic describe old')).out, /^old: retention.ms=-1\n/)

  const journals = () => readdirSync(directory, { recursive: true }).filter(each => /journal-[ab]$/.test(String(each)))
  const hasCopies = () => journals().some(each => readFileSync(path.join(directory, String(each))).includes('secret'))
  await until(async () => (await moldau('produce orders', 'secret\n')).code === 0 && hasCopies(), 'a copy in a journal')
  await moldau('topic delete old')
  shows(t, await moldau('topic purge old'), { code: 0, out: 'purged old\n' })
  shows(t, await moldau('topic delete orders --purge'), { code: 0, out: 'deleted orders\n' })
  t.match((await moldau('topic undelete orders')).err, /no such soft-deleted topic/)
  const hasFiles = () => readdirSync(directory, { recursive: true }).some(each => /(orders|old)-\d/.test(String(each)))
  await until(async () => !hasFiles(), 'the files to be deleted')
  await until(() => !hasCopies(), 'the journals to be erased')
})
