// Tests the checks of passwords and tokens, the sessions, and the filter of /metrics, without a broker.
import * as fc from 'fast-check'
import { test } from 'tap'
import { SESSION_MS, SESSIONS_MAX, SESSIONS_OF_USER_MAX, Sessions } from '../../../broker/http/sessions.ts'
import { visiblePieces } from '../../../broker/http/visible-metrics.ts'
import { escaped } from '../../../broker/metrics/exposition.ts'
import { cookieIn, parseAuthorization } from '../../../broker/security/http/credentials.ts'
import {
  CHECKS_MAX,
  CHECKS_OF_ADDRESS_MAX,
  type Login,
  Logins,
  REMEMBERED_MS
} from '../../../broker/security/http/logins.ts'
import { SimulatedClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'

const DELAY_MS = 100
const ALICE = { name: 'alice', password: 'right' }

function fixture() {
  const clock = new SimulatedClock()
  const state = { password: 'right', checks: 0, gate: Promise.resolve() }
  const expiresMs = clock.nowMs() + 1000
  const logins = new Logins({
    clock,
    async userOfPassword(name, password) {
      state.checks++
      const isRevoked = (): boolean => password !== state.password
      const isRight = name === 'alice' && !isRevoked()
      await state.gate
      return isRight ? { principal: 'User:alice', isRevoked } : null
    },
    userOfToken: async () => ({ principal: 'User:service', expiresMs }),
    failureDelayMs: () => DELAY_MS
  })
  const holdChecks = (): (() => void) => {
    let release = (): void => {}
    state.gate = new Promise(resolve => {
      release = resolve
    })
    return release
  }
  const afterDelay = async <T>(result: Promise<T>): Promise<T> => {
    await clock.advance(DELAY_MS)
    return await result
  }
  return { clock, state, logins, holdChecks, afterDelay }
}

test('the Authorization header is parsed for any Basic password, and a malformed header is ignored', async t => {
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), password => {
      const parsed = parseAuthorization(`bAsIc ${Buffer.from(`zoë:${password}:`).toString('base64')}`)
      return JSON.stringify(parsed) === JSON.stringify({ name: 'zoë', password: `${password}:` })
    })
  )
  t.strictSame(parseAuthorization('Bearer a.b-_.'), { token: 'a.b-_.' })
  for (const header of [
    '',
    'Basic',
    'Basic !',
    `Basic ${btoa('alice')}`,
    `Basic ${btoa(':x')}`,
    'Digest YTpi',
    'Bearer a b'
  ]) {
    t.equal(parseAuthorization(header), null, header)
  }
  t.equal(cookieIn('xa=1; a1=2; a=3', 'a'), '3')
})

test('a correct password is verified once, and cached until it changes or the cache entry expires', async t => {
  const { clock, state, logins, afterDelay } = fixture()
  await Promise.all(Array.from({ length: 20 }, () => logins.check(ALICE, 'a')))
  shows(t, await logins.check(ALICE, 'a'), { principal: 'User:alice' })
  t.equal(state.checks, 1)
  await clock.advance(REMEMBERED_MS)
  await logins.check(ALICE, 'a')
  t.equal(state.checks, 2)
  t.equal(await afterDelay(logins.check({ ...ALICE, password: 'other' }, 'a')), 'wrong')
  state.password = 'new'
  t.equal(await afterDelay(logins.check(ALICE, 'a')), 'wrong')
})

test('a login is refused if the password is changed while it is being verified', async t => {
  const { clock, state, logins, holdChecks, afterDelay } = fixture()
  const release = holdChecks()
  const result = logins.check(ALICE, 'a')
  await clock.settle()
  state.password = 'new'
  release()
  t.equal(await afterDelay(result), 'wrong')
})

test('the response to a failed HTTP login is delayed', async t => {
  const { clock, logins } = fixture()
  const results: unknown[] = []
  for (const name of ['alice', 'nobody'])
    void logins.check({ name, password: 'x' }, 'a').then(each => results.push(each))
  await clock.advance(DELAY_MS - 1)
  t.strictSame(results, [])
  await clock.advance(1)
  await clock.settle()
  t.strictSame(results, ['wrong', 'wrong'])
})

test('password checks run one at a time, and pending checks are limited per address and in total', async t => {
  const { state, logins, holdChecks, afterDelay } = fixture()
  for (const address of ['a', 'scraper']) await logins.check(ALICE, address)
  holdChecks()
  const guess = (number: number, address: string) => logins.check({ ...ALICE, password: String(number) }, address)
  for (let i = 0; i < CHECKS_OF_ADDRESS_MAX; i++) void guess(i, 'a')
  t.equal(await afterDelay(logins.check(ALICE, 'a')), 'busy', 'a remembered password is not confirmed either')
  for (let i = CHECKS_OF_ADDRESS_MAX; i < CHECKS_MAX; i++) void guess(i, `b${i}`)
  t.equal(await afterDelay(guess(0, 'c')), 'busy')
  shows(t, await logins.check(ALICE, 'scraper'), { principal: 'User:alice' })
  t.equal(state.checks, 3)
})

test('when a token expires, both the token and the HTTP session created from it are refused', async t => {
  const { clock, logins, afterDelay } = fixture()
  const sessions = new Sessions(clock)
  const id = sessions.begin((await logins.check({ token: 't' }, 'a')) as Login)
  t.equal(sessions.loginOf(id)?.principal, 'User:service')
  await clock.advance(1000)
  t.equal(sessions.loginOf(id), null)
  t.equal(await afterDelay(logins.check({ token: 't' }, 'a')), 'wrong')
})

test('HTTP sessions expire, and their number is limited per user and in total', async t => {
  const clock = new SimulatedClock()
  const sessions = new Sessions(clock)
  const begin = (principal: string): string => sessions.begin({ principal, isValid: () => true })
  const alive = (ids: readonly string[]): number => ids.filter(id => sessions.loginOf(id) !== null).length
  const first = begin('User:first')
  t.equal(alive(Array.from({ length: SESSIONS_MAX }, () => begin('User:greedy'))), SESSIONS_OF_USER_MAX)
  t.equal(alive([first]), 1)
  const many = Array.from({ length: SESSIONS_MAX + 5 }, (_, index) => begin(`User:${index}`))
  t.equal(alive(many), SESSIONS_MAX)
  await clock.advance(SESSION_MS)
  t.equal(alive(many), 0)
})

test('/metrics shows only the groups and topics that the caller may see, even with unusual group ids', async t => {
  const groups = fc.string({ unit: fc.constantFrom('"', '\\', '\n', '\r', 'n', ',topic=', '}', 'ü') })
  await fc.assert(
    fc.property(groups, async group => {
      const line = (id: string, topic: string): string => `lag{consumergroup="${escaped(id)}",topic="${topic}"} 1\n`
      const kept = `total 3\n${line(group, 'open')}`
      const text = kept + line(group, 'hidden') + line(`${group}x`, 'open')
      const pieces = await visiblePieces(
        [text, Buffer.from(text)],
        (type, name) => name === (type === 'TOPIC' ? 'open' : group)
      )
      return pieces.join('') === kept + kept
    })
  )
  const sizes = (topic: string): string =>
    [0, 1].map(index => `size{topic="${topic}",partition="${index}"} 5\n`).join('')
  const mixed = ['a', 'ab', 'a', 'b'].map(sizes).join('')
  t.strictSame(await visiblePieces([mixed], (_, name) => name === 'a'), [sizes('a').repeat(2)])
})
