// Subjects of certificates, and the rules that map them to users. The expected texts are those of Java and Kafka.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import * as fc from 'fast-check'
import { test } from 'tap'
import { subjectOf } from '../../../../broker/security/certificates/distinguished-name.ts'
import { parsePrincipalRules } from '../../../../broker/security/certificates/principal-rules.ts'
import { createAuthority, issue } from '../../../../clients/operations/secure/authority.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import { testFile } from './test-stores.ts'

const DUKE = 'CN=Duke,OU=ServiceUsers,O=Org'

test("a certificate subject is formatted like Java's X500Principal: same order, keywords and escapes", async t => {
  const numbered = '2.5.4.5=#13023132,1.2.840.113549.1.9.1=#16056140622e63'
  const named = String.raw`CN=x+UID=7,OU=\ \ two\ \ ,O=A\, B\+C\=\\,STREET=\#1 \"x\",L=\<Köln\>,ST=a\;b,C=DE,DC=org`
  t.equal(subjectOf(new X509Certificate(testFile('subject.pem'))), `${numbered},${named}`)
})

test('an issued certificate has the requested subject, even if the subject contains special characters', async () => {
  const authority = await createAuthority('test')
  const values = fc.string({
    unit: fc.constantFrom('a', 'b c', 'ü', '🔑', '\\,', '\\=', '\\+', '\\\\', '\\"'),
    minLength: 1
  })
  await fc.assert(
    fc.property(values, values, async (name, unit) => {
      const subject = `CN=${name},OU=${unit}`
      const { certificate } = await issue(authority, { subject, hosts: [] })
      assert.equal(subjectOf(new X509Certificate(certificate)), subject)
    }),
    { seed: 1, numRuns: 25 }
  )
})

test('the first mapping rule that matches the whole subject determines the principal name', async t => {
  const cases = [
    [' DEFAULT ', DUKE, DUKE],
    ['', DUKE, null],
    ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L , DEFAULT', DUKE, 'duke'],
    ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L,\n DEFAULT', 'CN=A', 'CN=A'],
    ['RULE:CN=Duke/admin/', DUKE, null],
    ['RULE:(?i)^cn=([^,]+).*/$1@$4/U,', DUKE, 'DUKE@$4'],
    ['RULE:(?i)cn=kafka/admin/', 'CN=\u212aafka', null],
    ['RULE:(.*)/$12/', 'CN=a', 'CN=a22'],
    [`RULE:^CN=(?<n>[\\w-.]+),(.*)$/\${n}/`, 'CN=a-b.c,O=d', 'a-b.c'],
    [String.raw`RULE:^CN=(.*)\/(.*)$/$2\/\$1/`, 'CN=a/b', 'b/$1'],
    [String.raw`RULE:\A\QCN=\E(\p{Alpha}+)\,.*\z/$1/`, DUKE, 'Duke'],
    [String.raw`RULE:CN=(\p{Alpha}+)/$1/`, 'CN=Jörg', null],
    ['RULE:^CN=(?!admin)(.{1,5}).*/$1/', 'CN=admin', null]
  ] as const
  for (const [rules, subject, name] of cases) t.equal(parsePrincipalRules(rules)(subject), name, rules)
})

test('a mapping rule is refused if it is invalid, or if its pattern means something else in JavaScript', async t => {
  const invalid = ['default', 'RULE:a/b', 'RULE:a/b/LU', 'RULE:(/b/', 'RULE:a/$1/', 'RULE:a/$/']
  for (const rules of [...invalid, 'RULE:[a-z&&b]/b/', 'RULE:a++/b/', 'RULE:\\h/b/']) {
    t.throws(
      () => parsePrincipalRules(rules),
      { code: 'ERR_CONFIG', message: /^ssl.principal.mapping.rules: '/ },
      rules
    )
  }
})

test('a random mapping rule is either refused with a one-line error, or can be applied without an error', async () => {
  const part = fc.string({
    unit: fc.constantFrom(...'()[]{}\\/$^|,*?-1aQEs\n', '.*', '(.*)', '(?i)', '(?<a>'),
    maxLength: 6
  })
  const property = fc.property(part, part, (pattern, replacement) => {
    let apply: (subject: string) => unknown
    try {
      apply = parsePrincipalRules(`RULE:${pattern}/${replacement}/,DEFAULT`)
    } catch (error) {
      return isFailure(error, 'ERR_CONFIG') && !error.message.includes('\n')
    }
    return typeof apply('CN=a') === 'string'
  })
  await fc.assert(property, { seed: 1, numRuns: 3000 })
})
