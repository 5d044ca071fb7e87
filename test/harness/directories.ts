// The directories of tests. They are removed after the last test of a file, when its brokers have ended. tap's own
// directories are removed before the teardown of their test, when a broker may still be writing.
import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

/** Files by name. An object is a directory. */
export interface Contents {
  readonly [name: string]: string | Buffer | Contents
}

export const PROJECT = resolve(import.meta.dirname, '../..')
export const PRODUCT_FOLDERS = ['broker', 'clients', 'protocol', 'replication', 'storage']

const made: string[] = []
process.once('exit', removeDirectories)

export function temporaryDirectory(contents: Contents = {}): string {
  return makeIn(tmpdir(), contents)
}

/** For programs that import the packages of this project. */
export function directoryInProject(contents: Contents = {}): string {
  return makeIn(process.env.TEST_DIRECTORY_IN_PROJECT ?? join(PROJECT, '.work', 'tests'), contents)
}

export function removeDirectories(): void {
  for (const each of made.splice(0)) rmSync(each, { recursive: true, force: true, maxRetries: 5 })
}

function makeIn(parent: string, contents: Contents): string {
  mkdirSync(parent, { recursive: true })
  // On macOS the temporary directory is behind a link, and programs print the real path.
  const directory = realpathSync(mkdtempSync(join(parent, 'test-')))
  made.push(directory)
  // Some tests run a broker as another user.
  chmodSync(directory, 0o755)
  write(directory, contents)
  return directory
}

function write(directory: string, contents: Contents): void {
  for (const [name, content] of Object.entries(contents)) {
    const path = join(directory, name)
    if (typeof content === 'string' || Buffer.isBuffer(content)) writeFileSync(path, content)
    else {
      mkdirSync(path)
      write(path, content)
    }
  }
}
