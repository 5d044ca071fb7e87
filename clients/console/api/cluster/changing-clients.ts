// On a broker without security, all pages share one client. Requests that change something get a client for their address
// instead, so that the brokers can log that address.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Remote } from '../../../operations/requests/remote.ts'

const ADDRESSES_MAX = 32

export class ChangingClients {
  readonly #connect: (address: string) => Promise<Remote>
  /** Routes do not pass the address on, so that none of them can forget it. */
  readonly #address = new AsyncLocalStorage<string | null>()
  /** The least recently used comes first. */
  readonly #clients = new Map<string, Promise<Remote>>()

  constructor(connect: (address: string) => Promise<Remote>) {
    this.#connect = connect
  }

  /** With null, `work` uses the shared client. */
  run<T>(address: string | null, work: () => T): T {
    return this.#address.run(address, work)
  }

  /** The client for the address of the enclosing `run`, or null. */
  current(): Promise<Remote> | null {
    const address = this.#address.getStore()
    if (!address) return null
    const client = this.#clients.get(address) ?? this.#open(address)
    this.#clients.delete(address)
    this.#clients.set(address, client)
    return client
  }

  close(): void {
    for (const address of this.#clients.keys()) this.#close(address)
  }

  #open(address: string): Promise<Remote> {
    const [oldest] = this.#clients.keys()
    if (oldest !== undefined && this.#clients.size >= ADDRESSES_MAX) this.#close(oldest)
    const client = this.#connect(address)
    client.catch(() => {
      if (this.#clients.get(address) === client) this.#clients.delete(address)
    })
    return client
  }

  #close(address: string): void {
    closeWhenConnected(this.#clients.get(address))
    this.#clients.delete(address)
  }
}

export function closeWhenConnected(connecting: Promise<Remote> | null | undefined): void {
  connecting?.then(
    remote => remote.close(),
    () => {}
  )
}
