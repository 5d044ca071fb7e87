// The parsers of SASL messages, JAAS configurations and first users: examples, properties, and damaged input.
import * as fc from 'fast-check'
import { test } from 'tap'
import { parseFirstUsers } from '../../../broker/security/first-users.ts'
import { jaasText, parseJaasFile, parseJaasModules } from '../../../broker/security/sasl/jaas.ts'
import { LoginFailure, type SaslClient, type SaslServer } from '../../../broker/security/sasl/mechanism.ts'
import { oauthClient, oauthServer } from '../../../broker/security/sasl/oauthbearer.ts'
import { plainClient, plainServer } from '../../../broker/security/sasl/plain.ts'
import { scramClient, scramServer } from '../../../broker/security/sasl/scram.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { credentialOfPassword, type ScramMechanism } from '../../../protocol/scram.ts'
import { golden } from '../../protocol/golden.ts'

const MECHANISM = 'SCRAM-SHA-256'
const credential = await credentialOfPassword(MECHANISM, 'pencil', Buffer.from('salt'))
const anyText = fc.string({
  unit: fc.oneof(
    fc.constantFrom(...'"\'\\\n\r\t=;,{}[]/* 2C3D\x01'),
    fc.string({ unit: 'grapheme', minLength: 1, maxLength: 1 })
  )
})
/** Replaces a short part of a text. */
const damage = fc
  .tuple(fc.nat(), fc.nat(4), fc.oneof(anyText, fc.constantFrom('', '\0')))
  .map(([at, length, inserted]) => (text: string): string => {
    const from = at % (text.length + 1)
    return text.slice(0, from) + inserted + text.slice(from + length)
  })

/** Returns the principal, or null if either side has refused the login. */
async function logIn(
  client: SaslClient,
  server: SaslServer,
  alter = (text: string, _step: number) => text
): Promise<string | null> {
  let principal: string | null = null
  let step = 0
  try {
    await client(async message => {
      const { response, identity } = await server(Buffer.from(alter(message.toString(), step++)))
      principal = identity?.principal ?? null
      return Buffer.from(alter(response.toString(), step++))
    })
    return principal
  } catch (error) {
    if (error instanceof LoginFailure) return null
    throw error
  }
}

const serverOfAnyUser = (): SaslServer =>
  scramServer(MECHANISM, async name => ({ credential, identity: { principal: name } }))
const clientOf = (name: string): SaslClient => scramClient(MECHANISM, { name, password: 'pencil', isToken: false })

test('SCRAM keys equal the keys that Kafka computes', async t => {
  type Row = Record<'password' | 'salt' | 'storedKey' | 'serverKey', string> & {
    scram?: ScramMechanism
    iterations: number
  }
  const rows = golden<Row>('hashes.jsonl').filter(each => each.scram !== undefined)
  t.ok(rows.length > 0)
  for (const row of rows) {
    const { storedKey, serverKey } = await credentialOfPassword(
      row.scram!,
      row.password,
      Buffer.from(row.salt, 'hex'),
      row.iterations
    )
    t.strictSame([storedKey.toString('hex'), serverKey.toString('hex')], [row.storedKey, row.serverKey])
  }
})

test('any user name passes through a SCRAM login unchanged', async t => {
  const names = anyText.filter(each => each !== '')
  await t.resolves(
    fc.assert(fc.property(names, async name => (await logIn(clientOf(name), serverOfAnyUser())) === name))
  )
})

test('a SCRAM login fails if it is replayed, or if the broker does not know the password', async t => {
  const recorded: string[] = []
  await logIn(clientOf('alice'), serverOfAnyUser(), text => recorded[recorded.push(text) - 1]!)
  const server = serverOfAnyUser()
  await server(Buffer.from(recorded[0]!))
  await t.rejects(async () => await server(Buffer.from(recorded[2]!)), { code: 'ERR_AUTHENTICATION' })
  t.equal(await logIn(clientOf('alice'), serverOfAnyUser(), (text, step) => (step === 3 ? recorded[3]! : text)), null)
})

test('a damaged SASL message never logs in another user, and causes at most a refused login', async t => {
  const validate = async (token: string) => {
    if (token !== 'a.b.c') throw new LoginFailure('wrong token')
    return { principal: 'User:alice', expiresMs: 1 }
  }
  const pairs: [SaslClient, () => SaslServer][] = [
    [clientOf('User:alice'), serverOfAnyUser],
    [
      plainClient('alice', 'hers'),
      () =>
        plainServer(
          () =>
            new Map([
              ['alice', 'hers'],
              ['alic', '']
            ])
        )
    ],
    [oauthClient(async () => 'a.b.c', new Map([['k', 'v']])), () => oauthServer(validate)]
  ]
  for (const [client, server] of pairs) {
    t.equal(await logIn(client, server()), 'User:alice')
    const property = fc.property(damage, fc.nat(3), async (alter, at) =>
      [null, 'User:alice'].includes(await logIn(client, server(), (text, step) => (step === at ? alter(text) : text)))
    )
    await t.resolves(fc.assert(property, { numRuns: 1500 }))
  }
})

test('the JAAS parser handles quotes, escapes, comments and line endings', async t => {
  const entry =
    'a.B REQUIRED\r\n\tone = "x y;\\"z\\101" // note\r\n two=\'it"s\' /* three="" */ user_a.b-c@d=bare four="http://e"\n;'
  const options = new Map([
    ['one', 'x y;"zA'],
    ['two', 'it"s'],
    ['user_a.b-c@d', 'bare'],
    ['four', 'http://e']
  ])
  t.strictSame(parseJaasModules(entry, 'jaas'), [{ className: 'a.B', options }])
  const sections = parseJaasFile(`\ufeffKafkaServer {\n${entry} c.D optional;\n};\nClient{};`, 'file')
  t.strictSame(
    [...sections].map(([name, modules]) => [name, modules.length]),
    [
      ['KafkaServer', 2],
      ['Client', 0]
    ]
  )
  t.throws(() => parseJaasModules('a.B required x="y"', 'jaas'), /jaas: expected an option, or ';'.*at the end/)
  t.throws(() => parseJaasModules('a.B required\nx=“y”;', 'jaas'), /straight quotes.*line 2, character 3/)
  t.throws(() => parseJaasModules('a.B x="y";', 'jaas'), /expected 'required'/)
})

test('any JAAS options can be formatted and parsed back', async t => {
  const property = fc.property(fc.array(fc.tuple(anyText, anyText)), pairs => {
    const options = new Map(pairs)
    return (
      JSON.stringify([...parseJaasModules(jaasText({ className: 'a.B', options }), '')[0]!.options]) ===
      JSON.stringify([...options])
    )
  })
  await t.resolves(fc.assert(property, { numRuns: 1000 }))
})

test('the error for a malformed JAAS entry or list of initial users does not contain the password', async t => {
  const parsers: [string, (text: string) => unknown][] = [
    ['a.B required username="u" password="hunter2";', text => parseJaasModules(text, 'source')],
    ['KafkaServer { a.B required password=hunter2; };', text => parseJaasFile(text, 'source')],
    [
      `SCRAM-SHA-256=[name=u,salt=YQ==,saltedpassword="hunter2${'A'.repeat(36)}="]`,
      text => parseFirstUsers([text], 'source')
    ]
  ]
  for (const [valid, parse] of parsers) {
    await parse(valid)
    const property = fc.property(damage, async alter => {
      try {
        return (await parse(alter(valid))) !== undefined
      } catch (error) {
        return isFailure(error, 'ERR_CONFIG') && !error.message.includes('hunter')
      }
    })
    await t.resolves(fc.assert(property, { numRuns: 1500 }))
  }
})
