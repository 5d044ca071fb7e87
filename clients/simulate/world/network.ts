// Simulated hosts, listening ports and connections. A host behaves like an operating system: it accepts connections for
// a paused process, and refuses connections to a port on which no process listens. A host does not respond if it has no
// power or if its link is cut.
import type { ByteStream, Listening, ListenOptions, Network } from '../../../broker/net/network.ts'
import type { Agenda } from './agenda.ts'
import { type Latency, Link } from './links.ts'
import type { SimProcess } from './process.ts'
import type { Dice } from './random.ts'
import { SimStream } from './stream.ts'
import type { Trace } from './trace.ts'

/** If a host does not respond, the connection attempt is repeated at these times. GIVEN_UP_MS is the time at which the
 *  attempt fails. The values are those of Linux with tcp_syn_retries 6. */
const ASKED_AGAIN_MS = [1000, 3000, 7000, 15_000, 31_000, 63_000]
const GIVEN_UP_MS = 127_000
const LOOPBACK: Latency = { leastUs: 10, mostUs: 40 }
const EPHEMERAL_PORT = 32_768
const OWN_NAMES = new Set(['localhost', '127.0.0.1', '::1', ''])

interface Port {
  readonly process: SimProcess
  readonly onStream: (stream: ByteStream) => void
}

class Host {
  readonly name: string
  readonly address: string
  readonly ports = new Map<number, Port>()
  readonly streams = new Set<SimStream>()
  isDown = false
  #nextPort = EPHEMERAL_PORT

  constructor(name: string, address: string) {
    this.name = name
    this.address = address
  }

  freePort(): number {
    const port = this.#nextPort
    this.#nextPort = port === 60_999 ? EPHEMERAL_PORT : port + 1
    return this.ports.has(port) ? this.freePort() : port
  }
}

/** A process and the host on which it runs. */
interface Attachment {
  readonly host: Host
  readonly process: SimProcess
}

export class SimNetwork {
  readonly #agenda: Agenda
  readonly #trace: Trace
  readonly #dice: Dice
  readonly #latency: Latency
  readonly #hosts = new Map<string, Host>()
  readonly #links = new Map<string, Link>()

  constructor(parts: { agenda: Agenda; trace: Trace; dice: Dice; latency: Latency }) {
    this.#agenda = parts.agenda
    this.#trace = parts.trace
    this.#dice = parts.dice
    this.#latency = parts.latency
  }

  addHost(name: string): void {
    const count = this.#hosts.size + 1
    this.#hosts.set(name, new Host(name, `10.0.${count >> 8}.${count & 255}`))
  }

  /** Returns the network for a process on this host. The ports and connections of the process are closed when the
   *  process ends. */
  attach(hostName: string, process: SimProcess): Network {
    const host = this.#host(hostName)
    process.onEnd(() => this.#leave(host, process))
    return {
      listen: (options, onStream) => this.#listen({ host, process }, options, onStream),
      connect: (name, port) => this.#connect({ host, process }, name, port)
    }
  }

  // The methods below cause and end faults between hosts, which are given by name. Each fault affects one direction
  // unless noted.

  /** Stops data in this direction. The data arrives after `heal`. */
  cut(from: string, to: string): void {
    this.link(from, to).cut()
  }

  heal(from: string, to: string): void {
    this.link(from, to).heal()
  }

  /** Like `cut` and `heal`, for one port of the receiving host, as a firewall's rule does. */
  setBlocked(from: string, to: string, port: number, isBlocked: boolean): void {
    this.link(from, to).setBlocked(port, isBlocked)
  }

  /** Cuts every link from and to the host. */
  isolate(name: string): void {
    for (const other of this.#hosts.keys()) {
      if (other === name) continue
      this.cut(name, other)
      this.cut(other, name)
    }
  }

  /** Heals every link and resets its latency. */
  healAll(): void {
    for (const each of this.#links.values()) {
      each.delayUs = 0
      if (each.isCut) each.heal()
    }
  }

  /** Adds latency to each segment. */
  delay(from: string, to: string, ms: number): void {
    this.link(from, to).delayUs = ms * 1000
  }

  /** Resets every connection between two hosts, as a firewall may do. Returns the number of these connections. */
  reset(one: string, other: string): number {
    const streams = [...this.#host(one).streams].filter(each => !each.isGone && each.to === other)
    for (const each of streams) {
      const { peer } = each
      each.receive('reset', null)
      peer?.receive('reset', null)
    }
    return streams.length
  }

  /** Turns the host off. Its connections end without a segment to the peers, and nothing reaches the host any more. */
  powerOff(name: string): void {
    const host = this.#host(name)
    host.isDown = true
    for (const each of host.streams) each.vanish()
    host.streams.clear()
    host.ports.clear()
    for (const other of this.#hosts.keys()) if (other !== name) this.link(other, name).setFarDown(true)
  }

  powerOn(name: string): void {
    const host = this.#host(name)
    if (!host.isDown) return
    host.isDown = false
    for (const other of this.#hosts.keys()) if (other !== name) this.link(other, name).setFarDown(false)
  }

  link(from: string, to: string): Link {
    const key = `${from}>${to}`
    let link = this.#links.get(key)
    if (link === undefined) {
      const latency = from === to ? LOOPBACK : this.#latency
      const dice = this.#dice.of(key)
      link = new Link({ from, to, agenda: this.#agenda, trace: this.#trace, dice, latency })
      if (this.#hosts.get(to)?.isDown) link.setFarDown(true)
      this.#links.set(key, link)
    }
    return link
  }

  #host(name: string): Host {
    const host = this.#hosts.get(name)
    if (host === undefined) throw new Error(`no host has the name ${name}`)
    return host
  }

  #leave(host: Host, process: SimProcess): void {
    for (const [port, each] of host.ports) if (each.process === process) host.ports.delete(port)
    for (const each of host.streams) {
      if (each.process !== process) continue
      host.streams.delete(each)
      // When a process ends, its connections with unread data are reset. Each of its other connections is reset with a
      // probability of 1/4, and is otherwise closed normally.
      each.give(this.#dice.isOneIn(4))
    }
  }

  async #listen(
    { host, process }: Attachment,
    options: ListenOptions,
    onStream: (stream: ByteStream) => void
  ): Promise<Listening> {
    const isOwn = OWN_NAMES.has(options.host) || ['::', '0.0.0.0', host.name, host.address].includes(options.host)
    if (!isOwn) throw systemError('EADDRNOTAVAIL', `listen ${options.host}`)
    const port = options.port === 0 ? host.freePort() : options.port
    if (host.ports.has(port)) throw systemError('EADDRINUSE', `listen ${options.host}:${port}`)
    const entry = { process, onStream }
    host.ports.set(port, entry)
    const close = (): void => {
      if (host.ports.get(port) === entry) host.ports.delete(port)
    }
    return { port, close }
  }

  #connect({ host, process }: Attachment, name: string, port: number): ByteStream {
    const target = OWN_NAMES.has(name) ? host : this.#find(name)
    const link = this.link(host.name, target?.name ?? host.name)
    const stream = new SimStream({
      process,
      link,
      localAddress: host.address,
      localPort: host.freePort(),
      remotePort: port,
      remoteAddress: target?.address ?? '',
      allowHalfOpen: false,
      isConnected: false
    })
    if (target === undefined) {
      this.#agenda.after(500, () => process.run('io', () => stream.fail('ENOTFOUND', `getaddrinfo ENOTFOUND ${name}`)))
      return stream
    }
    this.#keep(host, stream)
    this.#ask(stream, host, target, 0)
    return stream
  }

  #find(name: string): Host | undefined {
    const named = this.#hosts.get(name)
    if (named !== undefined) return named
    for (const each of this.#hosts.values()) if (each.address === name) return each
    return undefined
  }

  #keep(host: Host, stream: SimStream): void {
    host.streams.add(stream)
    stream.once('close', () => host.streams.delete(stream))
  }

  /** Tries to connect, and retries until the host responds. */
  #ask(stream: SimStream, host: Host, target: Host, attempt: number): void {
    const link = this.link(host.name, target.name)
    const onSilence = (): void => {
      const waitedMs = ASKED_AGAIN_MS[attempt - 1] ?? 0
      const nextMs = ASKED_AGAIN_MS[attempt]
      this.#agenda.after(((nextMs ?? GIVEN_UP_MS) - waitedMs) * 1000, () => {
        if (stream.isGone || stream.destroyed || host.isDown) return
        if (nextMs !== undefined) this.#ask(stream, host, target, attempt + 1)
        else stream.process.run('io', () => stream.fail('ETIMEDOUT', `connect ETIMEDOUT ${target.address}`))
      })
    }
    this.#agenda.after(link.drawUs(), () => {
      if (stream.isGone || stream.destroyed) return
      if (link.isSilentFor(stream.remotePort)) onSilence()
      else this.#answer(stream, host, target, onSilence)
    })
  }

  #answer(stream: SimStream, host: Host, target: Host, onSilence: () => void): void {
    const back = this.link(target.name, host.name)
    const port = target.ports.get(stream.remotePort)
    if (port === undefined) {
      const message = `connect ECONNREFUSED ${target.address}:${stream.remotePort}`
      this.#agenda.after(back.drawUs(), () => {
        if (back.isSilent) onSilence()
        else stream.process.run('io', () => stream.fail('ECONNREFUSED', message))
      })
      return
    }
    const accepted = new SimStream({
      process: port.process,
      link: back,
      localAddress: target.address,
      localPort: stream.remotePort,
      remoteAddress: host.address,
      remotePort: stream.localPort,
      allowHalfOpen: true,
      isConnected: true
    })
    stream.join(accepted)
    accepted.join(stream)
    this.#keep(target, accepted)
    accepted.accept()
    port.process.run('io', () => port.onStream(accepted))
  }
}

function systemError(code: string, what: string): Error {
  return Object.assign(new Error(`${what}: ${code}`), { code })
}
