// The versions and addresses that a release writes, its licence notices, and its declaration files. The suite `publishing`
// runs the whole release.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { VERSION } from '../../broker/version.ts'
import { reachableFrom } from '../../scripts/release/declarations.ts'
import { noticeOf, noticeOfPackage } from '../../scripts/release/notices.ts'
import {
  asReleased,
  clientVersionOf,
  isVersion,
  type Texts,
  VERSIONED_FILES,
  withAddresses,
  withNewSection,
  withVersion
} from '../../scripts/release/version.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { projectFiles } from '../harness/project.ts'

const paths = [...VERSIONED_FILES, ...projectFiles('docs').filter(path => path.endsWith('.md'))]
const texts: Texts = new Map(paths.map(path => [path, readFileSync(path, 'utf8')]))
const changelog = (text: string): Texts => new Map([['CHANGELOG.md', text]])

test('all files name the same version, and a prerelease replaces it everywhere', async t => {
  t.strictSame(withVersion(texts, VERSION), texts)
  const changed = withVersion(texts, '1.2.3-rc.1')
  const old = [`moldau-${VERSION}`, `moldau:${VERSION}`, `'${VERSION}'`, `ersion: ${VERSION}`, clientVersionOf(VERSION)]
  t.strictSame(
    [...changed].filter(([, text]) => old.some(each => text.includes(each))).map(([path]) => path),
    []
  )
  const lock = JSON.parse(changed.get('package-lock.json')!)
  const versions = [JSON.parse(changed.get('package.json')!).version, lock.version, lock.packages[''].version]
  t.strictSame(versions, ['1.2.3-rc.1', '1.2.3-rc.1', '1.2.3-rc.1'])
  t.strictSame(withVersion(changed, VERSION), texts, 'nothing else is changed')
})

test('each accepted version has its own version of the client package', async t => {
  t.strictSame(['0.5.0', '0.5.0-rc.1', '1.2.3'].map(clientVersionOf), ['2.2.500', '2.2.500-rc.1', '2.2.10203'])
  const valid = ['0.7.0', '12.99.99', '0.7.0-rc.1', '0.7.0-beta', '0.7.0-0.rc1']
  const invalid = [
    '',
    '0.7',
    '0.07.0',
    '0.100.0',
    '0.7.0-',
    '0.7.0-.rc',
    '0.7.0-rc..1',
    '0.7.0-rc.01',
    '0.7.0+1',
    '0.7.0 x'
  ]
  t.strictSame([...valid, ...invalid].filter(isVersion), valid)
})

test('a release needs its section in the changelog, and only the final one closes it', async t => {
  const open = changelog('# C\n\n## 0.7.0 (unreleased)\n\n## 0.6.0\n')
  const closed = changelog('# C\n\n## 0.7.0\n\n## 0.6.0\n')
  t.strictSame(asReleased(open, '0.7.0-rc.1'), open)
  t.strictSame(asReleased(open, '0.7.0'), closed)
  t.strictSame(asReleased(closed, '0.7.0'), closed)
  t.throws(() => asReleased(open, '0.6.0'), /must be "## 0.6.0 \(unreleased\)"/)
  t.strictSame(withNewSection(closed, '0.8.0'), changelog('# C\n\n## 0.8.0 (unreleased)\n\n## 0.7.0\n\n## 0.6.0\n'))
  t.strictSame(withNewSection(open, '1.0.0'), changelog('# C\n\n## 1.0.0 (unreleased)\n\n## 0.6.0\n'))
  for (const version of ['0.7.0', '0.6.10'])
    t.throws(() => withNewSection(closed, version), /0.7.0 is already released/)
})

test('only the given addresses are written, and only once', async t => {
  t.strictSame(withAddresses(texts, {}), texts)
  const addresses = { repository: 'https://git.test/a/b', image: 'images.test/a/b' }
  const changed = withAddresses(texts, addresses)
  t.equal(JSON.parse(changed.get('package.json')!).repository.url, 'git+https://git.test/a/b.git')
  t.match(changed.get('chart/values.yaml'), /^image:\s+repository: images\.test\/a\/b$/m)
  t.strictSame(withAddresses(changed, addresses), changed)
})

test('a package without a licence file stops the build, unless the text of its licence is known', async t => {
  const manifest = (license: string) => ({ 'package.json': JSON.stringify({ name: 'x', version: '1.0.0', license }) })
  const folder = temporaryDirectory({
    filed: { ...manifest('ISC'), 'LICENSE.md': 'The terms', NOTICE: 'The credit' },
    mit: manifest('MIT'),
    other: manifest('ISC')
  })
  const noticeFor = (name: string): string => noticeOf('moldau', { 'a.js': [join(folder, name)] })
  t.match(noticeFor('filed'), /== x 1\.0\.0, in a\.js ==\n\nThe terms\n\nThe credit\n$/)
  t.match(noticeFor('mit'), /MIT License\.\n\nPermission is hereby granted/)
  t.throws(() => noticeFor('other'), /x has no licence file/)
})

test('the build has the notices of the console and of the program', async t => {
  const notice = readFileSync('NOTICE', 'utf8')
  t.equal(notice, noticeOfPackage('build/bin'))
  for (const name of ['preact', 'uplot', 'commander', 'kafkajs']) t.match(notice, `\n== ${name} `)
})

test('the workflow pushes nothing before npm has accepted the packages', async t => {
  const workflow = readFileSync('.github/workflows/release.yml', 'utf8')
  const steps = workflow.match(/--publish|push: true|helm push|gh release create/g)
  t.strictSame([...steps!], ['--publish', 'push: true', 'helm push', 'gh release create'])
})

test('declarations are followed through each form of import', async t => {
  const folder = temporaryDirectory({
    'a.d.cts': "export type * from './b.js' with { 'resolution-mode': 'import' }",
    'b.d.ts': `import './c.ts';\nexport declare const d: import("./inner/d.ts").D;`,
    'c.d.ts': "import type { A } from './a.cjs';\nimport type { Kafka } from 'kafkajs';",
    inner: { 'd.d.ts': "export { E } from '../e.ts';" },
    'e.d.ts': '',
    'unused.d.ts': ''
  })
  const expected = ['a.d.cts', 'b.d.ts', 'c.d.ts', 'inner/d.d.ts', 'e.d.ts'].map(name => join(folder, name))
  t.strictSame([...reachableFrom([expected[0]!])], expected)
})
