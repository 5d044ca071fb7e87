// The permissions of a broker's data directory.
import { chmodSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { makePrivateDirectory } from '../../storage/files/private-directory.ts'
import { startBroker } from '../harness/brokers.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { needsLinux, needsUnix } from '../systems.ts'

const modeOf = (path: string): number => statSync(path).mode & 0o777

test('a new data directory is private, and an existing one keeps its permissions', needsUnix('file modes'), async t => {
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
})

test('the group of a shared volume keeps its access', needsLinux('file modes'), async t => {
  const volume = temporaryDirectory()
  chmodSync(volume, 0o2775)
  mkdirSync(join(volume, 'usual'))
  t.equal(makePrivateDirectory(join(volume, 'data')), true)
  t.equal(modeOf(join(volume, 'data')), modeOf(join(volume, 'usual')) & 0o770)
})
