// A directory is formatted once, belongs to one node of one cluster, and is used by one process at a time. Uses real
// files, locks and processes.
import { execFileSync, spawnSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'tap'
import { beginUse } from '../../../storage/catalog/directory/in-use.ts'
import {
  BOOTSTRAP_SNAPSHOT,
  type LogDirectoryOptions,
  markCleanShutdown,
  openLogDirectory,
  readCleanShutdown,
  STATE_DIRECTORY
} from '../../../storage/catalog/directory/log-directory.ts'
import { openLevelStore } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { NodeFiles, shortPathTo } from '../../../storage/files/files-node.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { TestProgram } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { missingTool } from '../../missing-tools.ts'
import { isWindows, needsUnix } from '../../systems.ts'

const files = new NodeFiles()
let uuids = 0

function options(directory: string, o: Partial<LogDirectoryOptions> = {}): LogDirectoryOptions {
  return {
    files,
    directory,
    nodeId: 1,
    clusterId: null,
    random: { uuid: () => `uuid-uuid-uuid-uuid-${String(++uuids).padStart(2, '0')}` },
    clock: { nowMs: () => 0 },
    openKeyStore: openLevelStore,
    bootstrapCheckpoint: () => Buffer.from('first records'),
    ...o
  }
}

async function openAndClose(o: LogDirectoryOptions) {
  const opened = await openLogDirectory(o)
  await opened.store.close()
  return opened
}

test('an empty or missing log directory is formatted once', async t => {
  const directory = join(temporaryDirectory(), 'made', 'by', 'us')
  const first = await openAndClose(options(directory))
  t.equal(first.isNew, true)
  t.equal(readFileSync(join(directory, BOOTSTRAP_SNAPSHOT), 'utf8'), 'first records')
  t.match(
    readFileSync(join(directory, 'meta.properties'), 'utf8'),
    /node\.id=1\ndirectory\.id=uuid-.*\nversion=1\ncluster\.id=uuid-/
  )
  const second = await openAndClose(
    options(directory, { bootstrapCheckpoint: () => t.fail('formatted twice') as never })
  )
  t.equal(second.isNew, false)
  t.strictSame(second.meta, first.meta)
  t.equal(second.directoryId, first.directoryId)
  const told = await openAndClose(options(join(temporaryDirectory(), 'told'), { clusterId: 'my-cluster' }))
  t.equal(told.meta?.clusterId, 'my-cluster')
})

test('a log directory from Kafka before 3.7 gets a directory id, and keeps its other properties', async t => {
  const directory = temporaryDirectory({
    'meta.properties': '#\n#x\nnode.id=1\nversion=1\ncluster.id=c\nplug.in=y\n',
    'orders-0': {}
  })
  const opened = await openAndClose(options(directory))
  shows(t, opened, { isNew: false, meta: { clusterId: 'c' }, directoryId: /^uuid-/ })
  t.match(readFileSync(join(directory, 'meta.properties'), 'utf8'), /cluster\.id=c\nplug\.in=y\n/)
  t.notOk(existsSync(join(directory, BOOTSTRAP_SNAPSHOT)))
})

test('the log directory of another node or cluster is refused with a one-line error, and left unchanged', async t => {
  const owned = '#\n#x\nnode.id=7\nversion=1\ncluster.id=theirs\ndirectory.id=ISIjJCUmJygxMjM0NTY3OA\n'
  const directory = temporaryDirectory({
    other: { 'meta.properties': owned },
    ownerless: { 'orders-0': {} },
    file: 'x'
  })
  const cases: [string, Partial<LogDirectoryOptions>, string, RegExp][] = [
    ['other', { nodeId: 1 }, 'ERR_WRONG_DIRECTORY', /belongs to node 7, this is node 1 \(node\.id\)$/],
    [
      'other',
      { nodeId: 7, clusterId: 'mine' },
      'ERR_WRONG_DIRECTORY',
      /belongs to cluster theirs, this is cluster mine$/
    ],
    ['ownerless', {}, 'ERR_WRONG_DIRECTORY', /holds orders-0 but no meta\.properties/],
    ['file', {}, 'ERR_STORAGE', /: it is a file, not a directory$/],
    ['file/below', {}, 'ERR_STORAGE', /a part of the path is a file/]
  ]
  for (const [name, o, code, message] of cases) {
    const failure = await openLogDirectory(options(join(directory, name), o)).catch(error => error)
    shows(t, failure, { code, message }, name)
    t.match(failure.message, `log directory ${join(directory, name)}: `, 'the message names the directory')
    t.notMatch(failure.message, /\n/, 'one line')
  }
  t.equal(readFileSync(join(directory, 'other', 'meta.properties'), 'utf8'), owned)
  shows(
    t,
    await openAndClose(options(join(directory, 'other'), { nodeId: 7 })),
    { isNew: false },
    'its owner can open it, since the lock is free'
  )
})

test('formatting is completed for a log directory that was only partly formatted', async t => {
  const directory = temporaryDirectory({
    'lost+found': {},
    '__cluster_metadata-0': { 'moldau-state': {}, [basename(BOOTSTRAP_SNAPSHOT)]: 'to' }
  })
  t.equal((await openAndClose(options(directory))).isNew, true)
  t.equal(readFileSync(join(directory, BOOTSTRAP_SNAPSHOT), 'utf8'), 'first records')
})

test("only one process can lock a log directory; it uses Kafka's lock file, and kill -9 frees the lock", async t => {
  const directory = join(temporaryDirectory(), 'data')
  const opened = await openLogDirectory(options(directory))
  const second = await openLogDirectory(options(directory)).catch(error => error)
  shows(t, second, { code: 'ERR_LOCKED', message: /\.lock is held by another process/ })
  t.equal(
    fcntlLock(directory, false),
    false,
    'a program that locks .lock like Kafka is refused, even after the failed attempt'
  )
  await opened.store.close()
  t.equal(fcntlLock(directory, true), true)

  const holding = new TestProgram([process.execPath, '--input-type=module', '-e', holder(directory)])
  await holding.prints(/./)
  shows(
    t,
    await openLogDirectory(options(directory)).catch(error => error),
    { code: 'ERR_LOCKED' },
    'another process holds the lock'
  )
  await holding.kill()
  shows(t, await openAndClose(options(directory)), { isNew: false }, 'kill -9 releases it')

  rmSync(join(directory, STATE_DIRECTORY), { recursive: true })
  const again = await openLogDirectory(options(directory))
  t.equal(fcntlLock(directory, false), false, 'deleting the cache does not release the lock')
  await again.store.close()
})

test(
  'a log directory that the broker may not access is refused with a one-line error',
  needsUnix('file modes'),
  async t => {
    const directory = temporaryDirectory({ closed: {} })
    chmodSync(join(directory, 'closed'), 0o555)
    // Root has all permissions, so the attempt runs as an unprivileged user.
    const asRoot = process.getuid?.() === 0
    for (let up = directory; asRoot && up !== '/'; up = join(up, '..'))
      if (!world(up))
        return t.pass('the error message', { skip: missingTool('nobody', `this user cannot enter ${up}`) })
    const script = `${imports()}
    const options = { files: new NodeFiles(), directory: ${JSON.stringify(join(directory, 'closed'))}, nodeId: 1, clusterId: null,
      random: { uuid: () => 'u' }, clock: { nowMs: () => 0 }, openKeyStore: openLevelStore, bootstrapCheckpoint: () => Buffer.alloc(0) }
    try { await openLogDirectory(options) } catch (error) { console.log(error.code, error.message) }`
    const said = execFileSync(process.execPath, ['--input-type=module', '-e', script], {
      encoding: 'utf8',
      ...(asRoot ? { uid: 65534, gid: 65534 } : {})
    })
    t.match(said, /^ERR_STORAGE log directory \S+closed: permission denied \(.*EACCES\)\n$/)
    chmodSync(join(directory, 'closed'), 0o755)
  }
)

test('a directory that this process has open is refused under another name too', async t => {
  const folder = temporaryDirectory({ data: {} })
  symlinkSync(join(folder, 'data'), join(folder, 'alias'), 'junction')
  const first = await openLogDirectory(options(join(folder, 'data')))
  await t.rejects(openLogDirectory(options(join(folder, 'alias'))), { code: 'ERR_LOCKED' })
  t.equal(fcntlLock(join(folder, 'data'), false), false, 'the attempt does not release the lock')
  await first.store.close()
})

test('a directory with a long path is reached through a link, whose removal keeps the directory', async t => {
  const directory = temporaryDirectory({ file: 'kept' })
  t.equal(shortPathTo(directory, directory.length).path, directory)
  const short = shortPathTo(directory, directory.length - 1)
  t.not(short.path, directory)
  t.strictSame(readdirSync(short.path), ['file'])
  short.release()
  t.strictSame([existsSync(short.path), readdirSync(directory)], [false, ['file']])
})

test('the clean-shutdown file is removed when the use of the directory begins', async t => {
  const directory = temporaryDirectory()
  t.equal(await readCleanShutdown(files, directory), null)
  await markCleanShutdown(files, directory, 42)
  t.strictSame(await readCleanShutdown(files, directory), { brokerEpoch: 42 })
  await beginUse(files, directory)
  t.strictSame(readdirSync(directory), ['in-use-by-moldau'])
})

/** Returns whether another program can lock the file with fcntl, as Kafka's FileLock does. Without Python or on
 *  Windows this is unknown, and `expected` is returned. */
function fcntlLock(directory: string, expected: boolean): boolean {
  const script = `import fcntl, sys
f = open(sys.argv[1], 'r+')
try:
  fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
  print('free')
except OSError:
  print('held')`
  if (isWindows) return expected
  const file = join(directory, '.lock')
  const { error, stdout } = spawnSync('python3', ['-c', script, file], { encoding: 'utf8' })
  return error ? expected : stdout.trim() === 'free'
}

function imports(): string {
  const from = (file: string) => JSON.stringify(new URL(`../../../storage/${file}.ts`, import.meta.url).href)
  return `import { NodeFiles } from ${from('files/files-node')}
    import { openLogDirectory } from ${from('catalog/directory/log-directory')}
    import { openLevelStore } from ${from('catalog/directory/snapshot-cache')}
  `
}

function holder(directory: string): string {
  const state = JSON.stringify(join(directory, STATE_DIRECTORY))
  return `${imports()}
    await openLevelStore(${state}, ${JSON.stringify(join(directory, '.lock'))})
    console.log('held'); setInterval(() => {}, 1000)`
}

function world(directory: string): boolean {
  const mode = execFileSync('stat', ['-c', '%a', directory], { encoding: 'utf8' }).trim()
  return (Number(mode.at(-1)) & 1) === 1
}

test('a log directory path that points to a regular file is refused with an error', async t => {
  const directory = temporaryDirectory()
  mkdirSync(join(directory, 'a'))
  writeFileSync(join(directory, 'a', '__cluster_metadata-0'), 'a file where a directory must be')
  shows(t, await openLogDirectory(options(join(directory, 'a'))).catch(error => error), { code: 'ERR_STORAGE' })
})

test('a node that starts without a cluster id learns the id from the cluster, and stores the id once', async t => {
  const directory = join(temporaryDirectory(), 'data')
  const several = (o: Partial<LogDirectoryOptions> = {}) => options(directory, { isOneOfSeveral: true, ...o })
  const first = await openAndClose(several())
  shows(t, first, { isNew: true, meta: null })
  t.notOk(existsSync(join(directory, 'meta.properties')), 'not formatted yet')
  t.notOk(existsSync(join(directory, BOOTSTRAP_SNAPSHOT)))
  writeFileSync(join(directory, '__cluster_metadata-0', 'quorum-state'), '{}')
  const second = await openAndClose(several())
  t.equal(second.directoryId, first.directoryId, 'the directory keeps its id')
  await second.adopt('the-cluster')
  t.equal(second.meta?.clusterId, 'the-cluster')
  t.equal(readFileSync(join(directory, BOOTSTRAP_SNAPSHOT), 'utf8'), 'first records')
  t.notOk(existsSync(join(directory, 'moldau-directory-id')))
  await second.adopt('the-cluster')
  await t.rejects(second.adopt('another'), { code: 'ERR_WRONG_DIRECTORY', message: /belongs to cluster the-cluster/ })
  const third = await openAndClose(several())
  shows(t, third, { isNew: false, directoryId: first.directoryId, meta: { clusterId: 'the-cluster' } })
  await third.adopt('the-cluster')
  await t.rejects(third.adopt('another'), { code: 'ERR_WRONG_DIRECTORY', message: /this is cluster another/ })
})

test('a node with a configured cluster id does not adopt a different cluster id', async t => {
  const told = await openAndClose(
    options(join(temporaryDirectory(), 'data'), { isOneOfSeveral: true, clusterId: 'mine' })
  )
  t.equal(told.meta, null, 'a new directory does not show whether the cluster is new')
  await t.rejects(told.adopt('theirs'), { code: 'ERR_WRONG_DIRECTORY', message: /belongs to cluster mine/ })
  t.equal(told.meta, null)
  await told.adopt('mine')
  t.equal(told.meta?.clusterId, 'mine')
})

test('a cluster node refuses a log directory that contains partitions but no meta.properties', async t => {
  const directory = temporaryDirectory({ 'orders-0': {}, '__cluster_metadata-0': { 'quorum-state': '{}' } })
  await t.rejects(openLogDirectory(options(directory, { isOneOfSeveral: true })), { code: 'ERR_WRONG_DIRECTORY' })
})
