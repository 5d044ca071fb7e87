// Looks up host names without holding up the disk. A look-up keeps a thread of Node's pool until the name server has
// answered, and cannot be cancelled. So the connections to one name share a look-up, and only a few look-ups run at a
// time. The pool belongs to the process, and so do these counts.
import type { LookupAddress, LookupOptions } from 'node:dns'
import { Limiter } from './limiter.ts'

const POOL_SIZE = Number(process.env.UV_THREADPOOL_SIZE) || 4
/** At least two, so that one slow name does not delay all others. */
const ofAll = new Limiter(Math.max(2, Math.floor(POOL_SIZE / 4)))
const running = new Map<string, Promise<readonly LookupAddress[]>>()

/** Rejects with the system's error (`code`: ENOTFOUND, EAI_AGAIN, ...). */
export function lookUpName(name: string): Promise<readonly LookupAddress[]> {
  const found = running.get(name) ?? ofAll.run(() => askSystem(name)).finally(() => running.delete(name))
  running.set(name, found)
  return found
}

function askSystem(name: string): Promise<readonly LookupAddress[]> {
  const dns = process.getBuiltinModule('node:dns')
  // The hints of net.connect.
  const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG
  return new Promise((resolve, reject) =>
    dns.lookup(name, { all: true, hints }, (error, addresses) => (error ? reject(error) : resolve(addresses)))
  )
}

type Found = (error: Error | null, addresses: string | LookupAddress[], family?: number) => void

/** The `lookup` option of a socket that takes its addresses from `find`. */
export function lookupOption(find: (name: string) => Promise<readonly LookupAddress[]> = lookUpName) {
  return (name: string, { all }: LookupOptions, done: Found): void => {
    find(name).then(
      addresses => (all ? done(null, [...addresses]) : done(null, addresses[0]?.address ?? '', addresses[0]?.family)),
      error => done(error, '')
    )
  }
}
