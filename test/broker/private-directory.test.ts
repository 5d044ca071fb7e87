// The permissions of a broker's data directory.
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'tap'
import { closeToOthers, makePrivateDirectory, returnToOwner } from '../../storage/files/private-directory.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { startBroker } from '../harness/brokers.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { startMoldau } from '../harness/processes.ts'
import { needsLinux, needsUnix } from '../systems.ts'

const modeOf = (path: string): number => statSync(path).mode & 0o777

test(
  'a new data directory is private, and the test broker leaves an existing one as it is',
  needsUnix('file modes'),
  async t => {
    const root = temporaryDirectory()
    const directory = join(root, 'parent', 'data')
    mkdirSync(join(root, 'usual'))
    await (await startBroker({ dataDirectory: directory })).stop()
    t.equal(modeOf(directory), 0o700)
    t.equal(modeOf(join(root, 'parent')), modeOf(join(root, 'usual')))
    chmodSync(directory, 0o755)
    await (await startBroker({ dataDirectory: directory })).stop()
    t.equal(makePrivateDirectory(directory), false)
    t.equal(modeOf(directory), 0o755)
  }
)

test('the group of a shared volume keeps its access', needsLinux('file modes'), async t => {
  const volume = temporaryDirectory()
  chmodSync(volume, 0o2775)
  mkdirSync(join(volume, 'usual'))
  t.equal(makePrivateDirectory(join(volume, 'data')), true)
  t.equal(modeOf(join(volume, 'data')), modeOf(join(volume, 'usual')) & 0o770)
})

test(
  'other accounts get nothing of a data directory or a store that mkdir has made',
  needsUnix('file modes'),
  async t => {
    const root = temporaryDirectory()
    const [directory = '', second = '', bucket = ''] = ['data', 'second', 'bucket'].map(name => join(root, name))
    for (const each of [directory, second, bucket]) {
      mkdirSync(each)
      chmodSync(each, 0o755)
    }
    const set = { 'log.dirs': `${directory},${second}`, 'moldau.remote.store': `file://${bucket}` }
    const broker = new BrokerProcess({ directory, set })
    t.teardown(() => broker.child.kill('SIGKILL'))
    await broker.ready()
    for (const words of ['topic create orders --partitions 2', 'store backup'])
      t.equal((await startMoldau([...words.split(' '), '-b', `127.0.0.1:${broker.port}`]).ended).code, 0)
    broker.child.kill('SIGKILL')
    await broker.ended
    const entriesOf = (top: string, recursive: boolean): string[] =>
      readdirSync(top, { recursive, encoding: 'utf8' }).map(name => join(top, name))
    const folders = entriesOf(bucket, false).filter(each => statSync(each).isDirectory())
    t.strictSame(new Set([directory, second, ...folders].map(modeOf)), new Set([0o700]))
    t.equal(modeOf(bucket), 0o755)
    const data = [
      ...entriesOf(directory, true).filter(each => /orders|__cluster_metadata-0\/[\w.-]+log$|moldau-state$/.test(each)),
      ...entriesOf(bucket, true)
    ]
    t.ok(data.length > folders.length)
    t.strictSame(
      data.filter(each => (modeOf(each) & 0o007) !== 0),
      [],
      'also where a chmod fails'
    )
  }
)

test('a start changes nothing of other programs in a shared directory', needsUnix('file modes'), async t => {
  for (const foreign of ['www/index.html', 'postgres-15/PG_VERSION', 'notes.txt']) {
    const directory = temporaryDirectory()
    await (await startBroker({ dataDirectory: directory })).stop()
    const file = join(directory, foreign)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, '')
    for (const each of [directory, dirname(file)]) chmodSync(each, 0o755)
    const broker = new BrokerProcess({ directory })
    t.teardown(() => broker.child.kill('SIGKILL'))
    await broker.ready()
    broker.child.kill('SIGTERM')
    await broker.ended
    const modes = [directory, dirname(file), join(directory, '__cluster_metadata-0')].map(modeOf)
    t.strictSame(modes, [0o755, 0o755, 0o700], foreign)
  }
})

test('only a directory that is open to everyone is closed', needsLinux('file modes'), async t => {
  const directory = temporaryDirectory()
  const after: string[] = []
  for (const mode of [0o755, 0o777, 0o750, 0o1777, 0o2775]) {
    chmodSync(directory, mode)
    await closeToOthers(directory)
    after.push((statSync(directory).mode & 0o7777).toString(8))
  }
  t.strictSame(after, ['700', '700', '750', '1777', '2770'])
})

test("root's files go to the owner of the data directory", {
  skip: process.getuid?.() !== 0 && 'only root can change owners'
}, async t => {
  const root = temporaryDirectory()
  const directory = join(root, 'data')
  const elsewhere = join(root, 'elsewhere')
  const snapshot = join(directory, 'metadata', 'snapshot')
  mkdirSync(join(directory, 'metadata'), { recursive: true })
  for (const each of [snapshot, elsewhere]) writeFileSync(each, '')
  symlinkSync(elsewhere, join(directory, 'link'))
  chownSync(directory, 1000, 1000)
  await returnToOwner(directory)
  t.strictSame([statSync(snapshot).uid, statSync(elsewhere).uid], [1000, 0])
})
