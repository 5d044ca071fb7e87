// Locks a file where LevelDB, which otherwise does it, is not used. Node.js has no call for that, so each system has
// its own way. Each lock ends with its process, and excludes LevelDB's lock on the same file.
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { openCLibrary } from '../../protocol/records/c-library.ts'
import { storageFailure } from './files.ts'

export type Unlock = () => void

const { O_CREAT, O_NONBLOCK, O_RDWR } = fs.constants
const O_EXLOCK_OF_BSD = 0x20
const O_EXLOCK_OF_LIBUV = 0x1000_0000
const LOCKING_FLAGS: Partial<Record<NodeJS.Platform, number>> = {
  win32: O_EXLOCK_OF_LIBUV,
  darwin: O_EXLOCK_OF_BSD | O_NONBLOCK,
  freebsd: O_EXLOCK_OF_BSD | O_NONBLOCK,
  netbsd: O_EXLOCK_OF_BSD | O_NONBLOCK,
  openbsd: O_EXLOCK_OF_BSD | O_NONBLOCK
}
const F_TLOCK = 2

/** Returns null if another process has the lock. */
export function lockFile(file: string): Unlock | null {
  const flags = LOCKING_FLAGS[process.platform]
  if (flags !== undefined) return keepOpenIf(file, flags, () => true)
  const call = openCLibrary()
  // The holder may be another thread of this process, which would lose its lock when this one closes the file.
  if (call === null && fs.existsSync(file) && listedLocks(file).includes('POSIX')) return null
  return keepOpenIf(file, 0, descriptor => {
    if (call !== null) return call('I32', 'lockf', descriptor, F_TLOCK, 0) === 0 && !isHeldByFlock(file)
    fs.writeFileSync(markOf(file), '')
    return flock(descriptor) && !listedLocks(file).includes('POSIX')
  })
}

/** Linux keeps the locks of flock apart from those of LevelDB and lockf, so each holder looks for the other kind. */
export function isHeldByFlock(file: string): boolean {
  return fs.existsSync(markOf(file)) && listedLocks(file).includes('FLOCK')
}

/** Exists if flock was ever used. Without it, a start need not wait for the kernel's list of locks. */
function markOf(file: string): string {
  return `${file}.flock`
}

function keepOpenIf(file: string, flags: number, lock: (descriptor: number) => boolean): Unlock | null {
  try {
    const descriptor = fs.openSync(file, O_RDWR | O_CREAT | flags)
    let isOpen = true
    const close = (): void => {
      if (isOpen) fs.closeSync(descriptor)
      isOpen = false
    }
    let isLocked = false
    try {
      isLocked = lock(descriptor)
    } finally {
      if (!isLocked) close()
    }
    return isLocked ? close : null
  } catch (error) {
    if (['EAGAIN', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) return null
    throw storageFailure('lock', file, error)
  }
}

/** The lock belongs to the open file, so it outlasts the program that takes it. */
function flock(descriptor: number): boolean {
  const { status, stderr, error } = spawnSync('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'pipe', descriptor] })
  if (status === 0 || status === 1) return status === 0
  throw new Error(`this needs the package level or the program flock (${error?.message ?? String(stderr).trim()})`)
}

/** The kinds of the locks on a file. Linux does not list those of other containers and machines. */
function listedLocks(file: string): string[] {
  if (!fs.existsSync('/proc/locks')) return []
  const { dev, ino } = fs.statSync(file, { bigint: true })
  const major = (dev >> 8n) & 0xfffn
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)
  const device = [major, minor].map(each => each.toString(16).padStart(2, '0')).join(':')
  const lines = fs.readFileSync('/proc/locks', 'utf8').split('\n')
  return lines.filter(line => line.includes(` ${device}:${ino} `)).map(line => line.split(/ +/)[1] ?? '')
}
