// Connections between nodes while the name service is slow or fails, and while addresses change.
import dns, { type LookupAddress } from 'node:dns'
import { EventEmitter } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { brokerNetwork } from '../../../broker/net/broker-network.ts'
import { HostNames, OLD_ADDRESS } from '../../../broker/net/host-names.ts'
import { type ByteStream, systemCode } from '../../../broker/net/network.ts'
import { probe } from '../../../broker/net/peers.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import type { Logger } from '../../../broker/runtime/logger.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { connect } from '../../../clients/connection.ts'
import { lookUpName } from '../../../storage/files/name-look-ups.ts'
import { TestClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'
import { keyStoreOf, ofBroker, secureWorld, TRUST, userOf } from '../security/login-fixture.ts'

const failure = (code: string): Error => Object.assign(new Error(code), { code })
const listOf = (addresses: readonly string[]): LookupAddress[] =>
  addresses.map(address => ({ address, family: address.includes(':') ? 6 : 4 }))

class Stream extends EventEmitter {
  /** Null while the stream waits for its addresses. */
  addresses: string[] | null = null
  remoteAddress: string | undefined
  readonly remotePort = 9092
  /** The code of the error that has ended the stream. */
  end: string | undefined

  connects(): this {
    this.remoteAddress = this.addresses?.[0]
    this.emit('connect')
    return this
  }

  destroy(error: Error): this {
    this.emit('error', error)
    this.end = systemCode(error)
    this.emit('close')
    return this
  }
}

/** The names `a` and `b` belong to the nodes 2 and 3. Look-ups end when the test answers them. */
function world(t: Test, portOfB = 9092) {
  const clock = new TestClock()
  const events: string[] = []
  const log = ({ host }: { host: string }, event: string) => events.push(`${event} ${host}`)
  const asked = new Map<string, (answer: string[] | Error) => void>()
  const names = new HostNames({
    clock,
    logger: { info: log, warn: log } as unknown as Logger,
    lookUp: name =>
      new Promise((resolve, reject) => {
        if (asked.has(name)) t.fail(`two look-ups of ${name} at a time`)
        asked.set(name, answer => (answer instanceof Error ? reject(answer) : resolve(listOf(answer))))
      })
  })
  names.follow(() =>
    ['a', 'b', '10.0.0.9'].map((host, index) => ({ nodeId: index + 2, host, port: host === 'b' ? portOfB : 9092 }))
  )
  const pass = async (ms: number): Promise<void> => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
      clock.advance(100)
      await turn()
    }
  }
  const answer = async (name: string, found: string[] | Error): Promise<void> => {
    if (!asked.has(name)) t.fail(`${name} is not being looked up`)
    asked.get(name)?.(found)
    asked.delete(name)
    await turn()
  }
  const open = async (name: string, found?: string[] | Error): Promise<Stream> => {
    const stream = new Stream()
    names.connect(name, find => {
      find(name).then(
        addresses => {
          stream.addresses = addresses.map(each => each.address)
        },
        error => stream.destroy(error)
      )
      return stream as unknown as ByteStream
    })
    await (found === undefined ? turn() : answer(name, found))
    return stream
  }
  return { names, clock, events, asked, pass, answer, open }
}

test('with a prompt name service, each connection gets the current address, and a refusal counts', async t => {
  const { open, events } = world(t)
  const first = (await open('a', ['10.0.0.1'])).connects()
  const second = await open('a', ['10.0.0.2', 'fd00::2'])
  t.strictSame(second.addresses, ['10.0.0.2', 'fd00::2'])
  t.equal(second.destroy(failure('ECONNREFUSED')).end, 'ECONNREFUSED')
  t.equal(first.end, undefined, 'a connection that works stays open')
  t.equal((await open('b', failure('ENOTFOUND'))).end, 'ENOTFOUND')
  t.strictSame(events, ['name-look-up-failing b'])
})

test('a slow look-up outlives the connection that began it, and later ones do not wait', async t => {
  const { names, open, pass, answer, events } = world(t)
  const first = await open('a')
  await pass(2000)
  t.equal(names.troubleOf('a'), 'the lookup of a takes over 2.0 s')
  first.destroy(failure('ETIMEDOUT'))
  const second = await open('a')
  await pass(3000)
  await answer('a', ['10.0.0.1'])
  t.strictSame(second.addresses, ['10.0.0.1'])
  t.strictSame((await open('a')).addresses, ['10.0.0.1'])
  shows(t, names.troubles[0], { host: 'a', nodeId: 2, text: 'the lookup of a takes 5.0 s', hasAddress: true })
  await answer('a', ['10.0.0.1'])
  t.strictSame(
    events.filter(each => each.endsWith(' a')),
    ['name-look-up-slow a', 'name-look-up-recovered a']
  )
})

test('a refusal by the last known address does not count while the look-up is late or fails', async t => {
  const { open, pass, answer } = world(t)
  await open('a', ['10.0.0.1'])
  const late = await open('a')
  t.equal(late.addresses, null)
  await pass(200)
  t.strictSame(late.addresses, ['10.0.0.1'])
  t.equal(late.destroy(failure('ECONNREFUSED')).end, OLD_ADDRESS)
  await answer('a', failure('EAI_AGAIN'))
  const failed = await open('a', failure('EAI_AGAIN'))
  t.strictSame(failed.addresses, ['10.0.0.1'])
  t.equal(failed.destroy(failure('ECONNREFUSED')).end, OLD_ADDRESS)
})

test('connections to the last known address end when the name turns out to have another', async t => {
  const { open, pass, answer } = world(t)
  const confirmed = (await open('source', ['10.0.0.1', '10.0.0.2'])).connects()
  const silent = await open('source', failure('EAI_AGAIN'))
  const wrong = (await open('source', failure('EAI_AGAIN'))).connects()
  await pass(1000)
  await answer('a', ['10.0.1.1'])
  await pass(1000)
  await answer('b', ['10.0.1.2'])
  await pass(1000)
  await answer('source', ['10.0.0.3'])
  t.strictSame([confirmed.end, silent.end, wrong.end], [undefined, OLD_ADDRESS, OLD_ADDRESS])
  const right = (await open('source', failure('EAI_AGAIN'))).connects()
  await open('source', ['10.0.0.4', '10.0.0.3'])
  await open('source', ['10.0.0.4'])
  t.equal(right.end, undefined)
})

test('the names of all nodes are kept ready, and a connection ends if another node has its address', async t => {
  const { names, clock, open, pass, answer, asked } = world(t)
  const misled = (await open('a', ['10.0.0.1'])).connects()
  await pass(1000)
  await answer('b', ['10.0.0.1'])
  await pass(8000)
  t.strictSame([asked.size, misled.end], [0, undefined], 'two nodes may share a machine')
  await pass(3000)
  t.strictSame([...asked.keys()], ['a'], 'one at a time')
  await answer('a', ['10.0.0.2'])
  t.equal(misled.end, OLD_ADDRESS)
  names.stop()
  t.equal(clock.timerCount, 0)
})

for (const [what, portOfB, ofB, end] of [
  ['stays if the other node at its address has another port', 9093, ['10.0.0.1'], undefined],
  ['stays if the names share the addresses of a load balancer', 9092, ['10.0.0.1', '10.0.0.3'], undefined],
  ['ends if its address has passed to a node with IPv4 and IPv6', 9092, ['10.0.0.1', 'fd00::1'], OLD_ADDRESS]
] as const) {
  test(`a connection ${what}`, async t => {
    const { open } = world(t, portOfB)
    const stream = (await open('a', ['10.0.0.1'])).connects()
    await open('b', [...ofB])
    await open('a', ['10.0.0.2'])
    t.equal(stream.end, end)
  })
}

test('look-ups of one name are shared, and few names are looked up at a time', async t => {
  const answers: (() => void)[] = []
  const lookup = (_: string, __: object, done: (error: null, found: LookupAddress[]) => void) =>
    void answers.push(() => done(null, listOf(['10.0.0.1'])))
  t.capture(dns, 'lookup', lookup)
  const all = Promise.all([...'aaabcdefghijkl'].map(lookUpName))
  await turn()
  t.ok(answers.length <= 4, `${answers.length} at a time`)
  let count = 0
  for (; count < answers.length; await turn()) answers[count++]?.()
  t.strictSame([count, (await all).length], [12, 14])
})

test('real connections try each last known address, and TLS checks the name', async t => {
  const server = await secureWorld(t, 'SSL', { ...keyStoreOf(ofBroker), ...TRUST })
  const port = server.portOf('SECURE')
  let lookUp = async (): Promise<LookupAddress[]> => listOf(['::1', '127.0.0.1'])
  const silent = { info: () => {}, warn: () => {} } as unknown as Logger
  const plain = brokerNetwork(systemClock, silent, () => lookUp())
  const network = await clientNetwork(
    new Map(Object.entries({ 'security.protocol': 'SSL', ...TRUST })),
    undefined,
    plain
  )
  t.equal(await userOf(connect('localhost', port, { network })), 'ANONYMOUS')
  await t.rejects(connect('another.test', port, { network }), { code: 'ERR_AUTHENTICATION' })
  const listening = await plain.listen(
    { host: '127.0.0.1', port: 0, backlog: 1 },
    () => {},
    () => {}
  )
  listening.close()
  const closed = { host: 'pod.test', port: listening.port }
  lookUp = async () => listOf(['127.0.0.1'])
  t.equal(await probe(plain, systemClock, closed, 20_000), 'refused')
  lookUp = () => Promise.reject(failure('EAI_AGAIN'))
  t.equal(await userOf(connect('localhost', port, { network })), 'ANONYMOUS')
  t.equal(await probe(plain, systemClock, closed, 20_000), 'silent')
  t.equal(await probe(network, systemClock, closed, 20_000), 'silent')
})
