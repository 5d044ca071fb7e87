// Simulates a broken disk in a broker process, which loads this file before everything else (node --import). The
// variable MOLDAU_FAULT names a file. While that file exists, it contains null or a `Fault` as JSON: the operation fails for
// all files whose path contains `path`.
import fs from 'node:fs'
import { withSlashes } from '../systems.ts'

export interface Fault {
  readonly operation: 'write' | 'fdatasync' | 'read'
  readonly path: string
  readonly code: string
}

function inject(faultFile: string): void {
  const names = new Map<number, string>()
  const { openSync, writeSync, writevSync, fdatasync, fdatasyncSync, read, readSync, existsSync, readFileSync } = fs
  const failureOf = (operation: Fault['operation'], fd: number): Error | null => {
    if (!existsSync(faultFile)) return null
    const fault = JSON.parse(readFileSync(faultFile, 'utf8')) as Fault | null
    if (fault?.operation !== operation || !names.get(fd)?.includes(fault.path)) return null
    return Object.assign(new Error(`${fault.code}: injected`), { code: fault.code })
  }
  const guard = <F>(operation: Fault['operation'], original: F): F =>
    ((fd: number, ...rest: unknown[]) => {
      const failure = failureOf(operation, fd)
      if (failure === null) return (original as (...args: unknown[]) => unknown)(fd, ...rest)
      const done = rest.at(-1)
      if (typeof done !== 'function') throw failure
      setImmediate(() => done(failure))
      return undefined
    }) as F
  fs.openSync = (path, ...rest) => {
    const fd = openSync(path, ...rest)
    names.set(fd, withSlashes(String(path)))
    return fd
  }
  fs.writeSync = guard('write', writeSync)
  fs.writevSync = guard('write', writevSync)
  fs.fdatasync = guard('fdatasync', fdatasync)
  fs.fdatasyncSync = guard('fdatasync', fdatasyncSync)
  // A direct write of the journal is also its sync.
  fs.write = guard('write', guard('fdatasync', fs.write))
  fs.read = guard('read', read)
  fs.readSync = guard('read', readSync)
}

if (process.env.MOLDAU_FAULT) inject(process.env.MOLDAU_FAULT)
