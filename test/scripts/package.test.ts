// The dependencies of the packed package. npm ignores the lock file of a dependency, so only an exact version gives users the
// tested one. The HTTP server's packages have ranges instead, so that users can take their security fixes.
import { execSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { test } from 'tap'
import { longOnly } from '../form.ts'

type Versions = Readonly<Record<string, string>>

interface Package {
  readonly version: string
  readonly dependencies?: Versions
  readonly optionalDependencies?: Versions
  readonly bundleDependencies?: readonly string[]
  readonly engines?: Versions
  readonly os?: readonly string[]
  readonly dev?: boolean
  readonly inBundle?: boolean
  readonly hasInstallScript?: boolean
  readonly overrides?: object
}

const root: Package = JSON.parse(readFileSync('package.json', 'utf8'))
const locked: Record<string, Package> = JSON.parse(readFileSync('package-lock.json', 'utf8')).packages
const installed = Object.entries(locked).filter(([path, each]) => path !== '' && !each.dev)
const needsOf = (each: Package): Versions => ({ ...each.dependencies, ...each.optionalDependencies })
const UPDATED_BY_USERS = ['@fastify/swagger', 'ajv', 'fastify']

test("only the HTTP server's packages have ranges, and each begins at the version of the lock file", async t => {
  const expected = Object.keys(needsOf(root)).map(name => {
    const { version } = locked[`node_modules/${name}`]!
    return [name, UPDATED_BY_USERS.includes(name) ? `^${version}` : version]
  })
  t.strictSame(needsOf(root), Object.fromEntries(expected))
})

test('only LevelDB is bundled, because users cannot update a bundled package', async t => {
  t.strictSame(root.bundleDependencies, ['classic-level', 'level'])
  const forOneSystem = installed.filter(([, each]) => each.inBundle && each.os !== undefined)
  t.strictSame(forOneSystem, [], 'a bundle would have only the native code for the system on which it was packed')
})

test('the newest package managers accept the package on their defaults', async t => {
  const withScripts = installed.filter(([, each]) => each.hasInstallScript && !each.inBundle)
  t.strictSame(withScripts, [], 'pnpm fails for an install script that the user has not approved')
  t.equal(root.overrides, undefined, 'npm does not pack a bundled package that is overridden')
})

test(
  'the package has all bundled dependencies, and all dependencies support the oldest supported Node.js',
  longOnly,
  async t => {
    const output = execSync('npm pack --dry-run --ignore-scripts --json', { encoding: 'utf8', maxBuffer: 2 ** 26 })
    // npm 12 prints an object by package name, and older versions a list.
    const { files } = Object.values<{ files: { path: string }[] }>(JSON.parse(output))[0]!
    const packed = new Set(files.map(each => each.path))
    const missing = installed.filter(([path, each]) => each.inBundle && !packed.has(`${path}/package.json`))
    t.strictSame(missing, [])
    const { minVersion, satisfies } = createRequire(import.meta.url)('semver')
    const oldest = minVersion(root.engines?.node)
    t.strictSame(
      installed.filter(([, each]) => !satisfies(oldest, each.engines?.node ?? '*')),
      []
    )
  }
)
