// Key stores and trust stores in every format, the messages about unusable ones, and damaged bytes.
import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import * as fc from 'fast-check'
import { test } from 'tap'
import { Asn1 } from '../../../../broker/security/certificates/asn1.ts'
import { readKeyStore, readTrustStore, type Store } from '../../../../broker/security/certificates/stores.ts'
import { createAuthority, issue } from '../../../../clients/operations/secure/authority.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import { mutate } from '../../../fuzz/mutate.ts'
import { seededRandom } from '../../../harness/random.ts'
import { shows } from '../../../harness/shows.ts'
import { testFile } from './test-stores.ts'

const text = (name: string): string => testFile(name).toString()
const ROOT = text('root.pem')
const LEAF = text('ec.pem')
const EC = { key: text('ec.key'), chain: [LEAF] }
const CHAINED = { ...EC, chain: [LEAF, text('middle.pem'), ROOT] }
const RSA = { key: text('rsa.key'), chain: [text('rsa.pem')] }
const FUZZ_ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 60)

function store(bytes: Buffer | string, password: string | null = 'secret', keyPassword: string | null = null): Store {
  return { type: 'JKS', name: 'the store', bytes: Buffer.from(bytes), password, keyPassword }
}

function exported(key: string, type: 'pkcs8' | 'pkcs1' | 'sec1', cipher?: string): string {
  return String(createPrivateKey(key).export({ type, format: 'pem', ...(cipher && { cipher, passphrase: 'secret' }) }))
}

test('the key and the certificate chain are read from key stores made by openssl and keytool', async t => {
  const cases = [
    ['chain.p12', 'secret', CHAINED],
    ['keytool.p12', 'secret', CHAINED],
    ['keytool-legacy.p12', 'secret', CHAINED],
    ['legacy-rsa.p12', 'secret', RSA],
    ['umlaut.p12', 'pä€🔑', EC],
    ['legacy-umlaut.p12', 'pä€🔑', EC],
    ['empty-password.p12', '', EC],
    ['empty-password.p12', null, EC],
    ['unencrypted.p12', 'secret', EC]
  ] as const
  for (const [name, password, expected] of cases)
    t.strictSame(await readKeyStore(store(testFile(name), password)), expected, name)
  t.strictSame(await readKeyStore(store(testFile('keytool.jks'), 'secret', 'schlüssel')), CHAINED)
  for (const cipher of ['MD5-DES', 'SHA1-3DES', 'SHA1-2DES', 'SHA1-RC2-128']) {
    t.strictSame(await readKeyStore(store(text(`PBE-${cipher}.key`) + LEAF)), EC, cipher)
  }
})

test('loading a trust store returns its trusted certificates, but not the chains of its private keys', async t => {
  for (const name of ['trust.p12', 'keytool-trust.p12', 'keytool-trust.jks', 'root.pem']) {
    t.strictSame(await readTrustStore(store(testFile(name))), [ROOT], name)
  }
  t.strictSame(await readTrustStore(store(testFile('keytool-trust.jks'), null)), [ROOT], 'JKS without a password')
  t.strictSame(await readTrustStore(store(testFile('keytool.jks'))), [LEAF])
  t.strictSame(await readTrustStore(store(testFile('chain.p12'))), [LEAF])
  t.strictSame(await readTrustStore(store(testFile('keytool.p12'))), [LEAF, ROOT])
})

test('PEM files are read with any key format, block order, line ending, encoding and text between blocks', async () => {
  const samples = [undefined, 'aes-256-cbc', 'des-ede3-cbc'].flatMap(cipher => [
    { expected: CHAINED, key: exported(EC.key, 'pkcs8', cipher) },
    { expected: CHAINED, key: exported(EC.key, 'sec1', cipher) },
    { expected: RSA, key: exported(RSA.key, 'pkcs1', cipher) }
  ])
  const layouts = fc.record({
    sample: fc.constantFrom(...samples),
    certificates: fc.shuffledSubarray([...CHAINED.chain, ...RSA.chain, ROOT], { minLength: 5 }),
    keyAt: fc.nat(5),
    lineEnd: fc.constantFrom('\n', '\r\n', ' ', '', '\\n', ' \\\n  '),
    between: fc.constantFrom('', '\ufeff', '0 s:CN = x\n', 'Bag Attributes\n  friendlyName: ü\n'),
    encoding: fc.constantFrom('utf8', 'utf16le')
  })
  await fc.assert(
    fc.property(layouts, async ({ sample, certificates, keyAt, lineEnd, between, encoding }) => {
      const pem = between + certificates.toSpliced(keyAt, 0, sample.key).join(between).replaceAll('\n', lineEnd)
      assert.deepEqual(await readKeyStore(store(Buffer.from(pem, encoding), null, 'secret')), sample.expected)
    }),
    { seed: 1 }
  )
})

test('if a key store has several keys, the non-CA key whose certificate expires last is used', async t => {
  const authority = await createAuthority('test')
  const old = await issue(authority, { subject: 'CN=a', hosts: [], days: -1 })
  const current = await issue(authority, { subject: 'CN=a', hosts: [] })
  const pem = [authority, old, current].map(each => each.key + each.certificate).join('')
  t.strictSame(await readKeyStore(store(pem)), {
    key: current.key,
    chain: [current.certificate, authority.certificate]
  })
})

test("an unusable store causes a one-line error with the store's name and the reason, but no secret", async t => {
  const cases: [Store, RegExp][] = [
    [store(testFile('unencrypted.p12'), 'hunter2'), /password of the key or trust store is wrong/],
    [store(testFile('keytool.jks'), 'hunter2', 'schlüssel'), /password of the key or trust store is wrong/],
    [store(testFile('keytool.jks')), /password of the private key is wrong/],
    [store(testFile('chain.p12'), 'secret', 'hunter2'), /password of the private key is wrong/],
    [store(testFile('chain.p12'), null), /no password is set/],
    [store(exported(EC.key, 'sec1', 'aes-128-cbc') + LEAF, 'hunter2'), /password of the private key is wrong/],
    [store(exported(EC.key, 'pkcs8', 'aes-128-cbc') + LEAF, null), /set ssl.key.password/],
    [store(EC.key + ROOT), /does not match/],
    [store(RSA.key + LEAF), /does not match/],
    [store(EC.key), /no certificate/],
    [store(testFile('empty.jks')), /no private key/],
    [store(''), /is empty/],
    [store('hunter2'), /not in one of the formats/],
    [store(EC.key.slice(0, 100) + LEAF), /END PRIVATE KEY----- is missing/],
    [store(EC.key.replace('\n', '\n?') + LEAF), /not Base64/],
    [store(testFile('chain.p12').subarray(0, 500)), /corrupt or incomplete/],
    [store(createPrivateKey(EC.key).export({ type: 'pkcs8', format: 'der' })), /in DER/],
    [{ ...store(LEAF), type: 'PKCS11' }, /type PKCS11/]
  ]
  for (const [given, reason] of cases) {
    const error = await readKeyStore(given).catch(error => error)
    shows(t, error, { code: 'ERR_CONFIG', message: new RegExp(`^the store: .*${reason.source}.*$`) })
    t.notMatch(error.message, /hunter2|secret|\w{20}/)
  }
  await t.rejects(readTrustStore(store(testFile('empty.jks'))), /no trusted certificate/)
})

test('the ASN.1 parser accepts indefinite lengths and split strings, but limits the nesting depth', async t => {
  const value = new Asn1(Buffer.from('3080248004016104020000000002010700000500', 'hex'))
  t.strictSame([value.child(0).octets.toString(), value.child(1).integer, value.encoded.length], ['a\0\0', 7, 18])
  t.throws(() => new Asn1(Buffer.from('3080'.repeat(100_000), 'hex')), { code: 'ERR_CONFIG' })
})

test('a damaged store is either read or refused with a one-line error, and causes no other exception', async () => {
  const random = seededRandom(1).fraction
  // Without the store's password the integrity check is skipped, so the damaged bytes reach the parser.
  const samples = [
    store(testFile('unencrypted.p12'), null),
    store(testFile('empty-password.p12'), null),
    store(testFile('chain.p12')),
    store(testFile('keytool.jks'), null, 'schlüssel'),
    store(exported(EC.key, 'sec1', 'aes-128-cbc') + LEAF),
    store(text('PBE-SHA1-3DES.key') + LEAF)
  ]
  for (const sample of samples) {
    for (let round = 0; round < FUZZ_ROUNDS; round++) {
      await readKeyStore({ ...sample, bytes: mutate(sample.bytes, random) }).catch(error => {
        if (!isFailure(error, 'ERR_CONFIG') || !/^the store: .{1,150}$/.test(error.message)) throw error
      })
    }
  }
})
