// Three machines on one bridge, each a network namespace. Clients run in the namespace of this process, at the bridge.
import assert from 'node:assert'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isInOwnNamespace } from '../namespace.ts'
import { ended, said } from '../subjects/launch.ts'

export const IDS: readonly number[] = [1, 2, 3]
/** Fails where the system lacks something that the machines need. */
export const MACHINES_SET_UP = [
  'ip link add trial type bridge',
  'ip link add trial-a type veth peer name trial-b',
  'tc qdisc add dev trial-a ingress',
  "tc filter add dev trial-a ingress protocol ip bpf direct-action bytecode '1,6 0 0 2'",
  'nsenter --net=/proc/self/ns/net unshare --mount mount --bind /etc/resolv.conf /etc/resolv.conf'
].join(' && ')

// Filters are classic BPF, because small kernels have neither a firewall nor tc's action `drop`.
const LOAD_32_BITS = 0x20
const LOAD_16_BITS = 0x28
const JUMP_IF_EQUAL = 0x15
const RETURN = 0x06
const DROP = 2
const NEXT_FILTER = 0xffffffff
/** After the header of Ethernet. */
const SOURCE_ADDRESS_AT = 14 + 12
const SOURCE_PORT_AT = 14 + 20
const DESTINATION_PORT_AT = SOURCE_PORT_AT + 2

/** A filter that drops the packets with all of these properties. */
function dropProgram({ from, port }: { from?: string | undefined; port?: number | undefined }): string {
  const tests: (readonly [load: number, at: number, value: number])[] = []
  if (from !== undefined) {
    tests.push([LOAD_32_BITS, SOURCE_ADDRESS_AT, Buffer.from(from.split('.').map(Number)).readUInt32BE()])
  }
  if (port !== undefined) tests.push([LOAD_16_BITS, DESTINATION_PORT_AT, port])
  const steps = tests.flatMap(([load, at, value], index) => [
    `${load} 0 0 ${at}`,
    `${JUMP_IF_EQUAL} 0 ${2 * (tests.length - index) - 1} ${value}`
  ])
  const program = [...steps, `${RETURN} 0 0 ${DROP}`, `${RETURN} 0 0 ${NEXT_FILTER}`]
  return `${program.length},${program}`
}

/** A filter that drops the packets with any of these ports. */
function portsProgram(at: number, ports: readonly number[]): string {
  const tests = ports.map((port, index) => `${JUMP_IF_EQUAL} ${ports.length - index} 0 ${port}`)
  const program = [`${LOAD_16_BITS} 0 0 ${at}`, ...tests, `${RETURN} 0 0 ${NEXT_FILTER}`, `${RETURN} 0 0 ${DROP}`]
  return `${program.length},${program}`
}

function call([program = '', ...words]: readonly string[]): void {
  execFileSync(program, words)
}

let networks = 0

export class Machines {
  /** Each network has its own addresses, so that a client of an earlier scene reaches nobody. */
  readonly #number = ++networks
  readonly #directory: string
  /** For each machine, a process that keeps its namespace, and ends with this one. */
  readonly #keepers = new Map<number, ChildProcess>()
  #filters = 0

  private constructor(directory: string) {
    this.#directory = directory
  }

  static async open(directory: string): Promise<Machines> {
    assert(isInOwnNamespace(), "the machine's own network must stay as it is")
    const machines = new Machines(directory)
    await machines.#build()
    return machines
  }

  addressOf(id: number): string {
    return `10.77.${this.#number}.${id}`
  }

  /** The machines ask these addresses, in this order. */
  get nameServers(): string[] {
    return [this.addressOf(253), this.addressOf(254)]
  }

  /** The command that runs `command` on the machine, with the same process id. */
  on(id: number, command: readonly string[]): string[] {
    const script = [
      'mount --bind "$0/resolv.conf" /etc/resolv.conf',
      '{ [ ! -e /etc/nsswitch.conf ] || mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf; }',
      'exec "$@"'
    ].join(' && ')
    return [...this.#enter(id), 'unshare', '--mount', 'sh', '-c', script, this.#directory, ...command]
  }

  /** Drops packets when they arrive at a machine. Returns the function that lets them pass again. */
  drop({ to, from, port }: { to: number; from?: number; port?: number }): () => void {
    const program = dropProgram({ from: from === undefined ? undefined : this.addressOf(from), port })
    return this.#filter(this.#enter(to), 'eth0', program)
  }

  /** Drops all packets to and from a machine, those of clients too. */
  isolate(id: number): () => void {
    const undo = [this.drop({ to: id }), this.#filter([], this.#cableOf(id), dropProgram({}))]
    return () => {
      for (const each of undo) each()
    }
  }

  /** Drops all further packets of the connections that a machine has opened to these ports. New connections work. */
  forget(id: number, targets: readonly number[]): () => void {
    const tables = ['tcp', 'tcp6'].map(name => `/proc/${this.#keepers.get(id)?.pid}/net/${name}`).filter(existsSync)
    const text = tables.map(each => readFileSync(each, 'utf8')).join('')
    // The local port, the remote port, and the state ESTABLISHED.
    const ports = [...text.matchAll(/:(\w{4}) \w+:(\w{4}) 01 /g)]
      .filter(([, , remote = '']) => targets.includes(Number.parseInt(remote, 16)))
      .map(([, local = '']) => Number.parseInt(local, 16))
    const undo = [
      this.#filter(this.#enter(id), 'eth0', portsProgram(DESTINATION_PORT_AT, ports)),
      this.#filter([], this.#cableOf(id), portsProgram(SOURCE_PORT_AT, ports))
    ]
    return () => {
      for (const each of undo) each()
    }
  }

  async close(): Promise<void> {
    for (const each of this.#keepers.values()) await ended(each, 'SIGKILL')
    call(['ip', 'link', 'del', this.#bridge])
  }

  get #bridge(): string {
    return `bridge${this.#number}`
  }

  #cableOf(id: number): string {
    return `cable${this.#number}-${id}`
  }

  #enter(id: number): string[] {
    return ['nsenter', `--net=/proc/${this.#keepers.get(id)?.pid}/ns/net`]
  }

  #filter(enter: readonly string[], device: string, program: string): () => void {
    const filter = ['dev', device, 'ingress', 'protocol', 'ip', 'pref', String(++this.#filters)]
    call([...enter, 'tc', 'filter', 'add', ...filter, 'bpf', 'direct-action', 'bytecode', program])
    return () => call([...enter, 'tc', 'filter', 'del', ...filter])
  }

  async #build(): Promise<void> {
    const shell = (enter: readonly string[], lines: readonly string[]) =>
      call([...enter, 'sh', '-ec', lines.join('\n')])
    const bridge = this.#bridge
    writeFileSync(join(this.#directory, 'resolv.conf'), this.nameServers.map(each => `nameserver ${each}\n`).join(''))
    writeFileSync(join(this.#directory, 'nsswitch.conf'), 'passwd: files\ngroup: files\nhosts: files dns\n')
    // Without an address of its own, a bridge takes that of a port, and changes it when ports are added.
    shell([], [`ip link add ${bridge} address 02:00:00:00:00:01 up type bridge`])
    for (const each of this.nameServers) shell([], [`ip address add ${each}/24 dev ${bridge}`])
    for (const id of IDS) {
      const keeper = spawn('unshare', ['--net', 'sh', '-c', 'echo made; exec cat'])
      this.#keepers.set(id, keeper)
      await said(keeper, /made/)
      const cable = this.#cableOf(id)
      shell(
        [],
        [
          `ip link add ${cable} type veth peer name eth0 netns ${keeper.pid}`,
          `ip link set ${cable} master ${bridge} up`,
          `tc qdisc add dev ${cable} ingress`
        ]
      )
      shell(this.#enter(id), [
        'ip link set lo up',
        `ip address add ${this.addressOf(id)}/24 dev eth0`,
        'ip link set eth0 up',
        'tc qdisc add dev eth0 ingress'
      ])
    }
  }
}
