// Where the project names its version and its addresses, and the text of those files for a release.
import { isBefore } from '../../broker/features/rollback/releases.ts'

/** By path, relative to the project. */
export type Texts = ReadonlyMap<string, string>

export interface Addresses {
  /** The URL of the repository's web page. */
  readonly repository?: string | undefined
  /** The name of the container image with its registry, and without a tag. */
  readonly image?: string | undefined
}

/** Semantic versioning without build metadata, which is valid neither in an image's tag nor in ApiVersions. The client
 *  package's version has two digits each for the second and the third number. */
const VERSION = /^(0|[1-9]\d*)(\.(0|[1-9]\d?)){2}(-(?!\.)(\.?\b(0|[1-9]\d*|\d*[a-z][a-z\d]*)\b)+)?$/
const ANY = String.raw`\d+\.\d+\.\d+(?:-[a-z\d]+(?:\.(?!tgz)[a-z\d]+)*)?`
const between = (before: string, after = ''): RegExp => new RegExp(`(?<=${before})${ANY}(?=${after})`, 'gm')

const IN_FILES: Readonly<Record<string, RegExp>> = {
  'package.json': between('^  "version": "'),
  'package-lock.json': between(String.raw`"name": "moldau",\s+"version": "`),
  'broker/version.ts': between("VERSION = '"),
  'chart/Chart.yaml': between('^(?:version|appVersion): ')
}
const IN_GUIDES = [
  between('moldau-', '\\.tgz'),
  between('(?:-t|docker-image) moldau:'),
  between('contains the client of moldau ')
]
const CLIENT_IN_GUIDES = [between('moldau-kafkajs-', '\\.tgz'), between('Version ', ' contains the client')]

/** Beside these, the pages of the manual are needed. */
export const VERSIONED_FILES = [...Object.keys(IN_FILES), 'chart/values.yaml', 'CHANGELOG.md']

export const isVersion = (text: string): boolean => VERSION.test(text)
export const isPrerelease = (version: string): boolean => version.includes('-')
export const releaseOf = (version: string): string => version.replace(/-.*/, '')

/** 0.5.0 becomes 2.2.500, which satisfies the ranges that libraries and tracers have for kafkajs 2.2.4. */
export function clientVersionOf(version: string): string {
  const release = releaseOf(version)
  const number = release.split('.').reduce((sum, part) => 100 * sum + Number(part), 0)
  return `2.2.${number}${version.slice(release.length)}`
}

export function withVersion(texts: Texts, version: string): Texts {
  const result = new Map(texts)
  for (const [path, pattern] of Object.entries(IN_FILES)) result.set(path, replaced(texts, path, pattern, version))
  for (const [path, text] of texts) {
    if (!path.startsWith('docs/')) continue
    const own = IN_GUIDES.reduce((changed, pattern) => changed.replace(pattern, version), text)
    result.set(
      path,
      CLIENT_IN_GUIDES.reduce((changed, pattern) => changed.replace(pattern, clientVersionOf(version)), own)
    )
  }
  return result
}

/** The changelog must begin with the version's section. A prerelease shares it, and leaves it marked as unreleased. */
export function asReleased(texts: Texts, version: string): Texts {
  const heading = `## ${releaseOf(version)}`
  const changelog = texts.get('CHANGELOG.md')!
  const first = /^## .*/m.exec(changelog)?.[0]
  if (first !== heading && first !== `${heading} (unreleased)`)
    throw new Error(`the first section of CHANGELOG.md must be "${heading} (unreleased)", but is "${first}"`)
  return isPrerelease(version) ? texts : new Map(texts).set('CHANGELOG.md', changelog.replace(first, heading))
}

export function withNewSection(texts: Texts, version: string): Texts {
  const heading = `## ${releaseOf(version)}`
  const changelog = texts.get('CHANGELOG.md')!
  const last = /(?<=^## )[\d.]+$/m.exec(changelog)?.[0]
  if (last !== undefined && !isBefore(last, releaseOf(version))) throw new Error(`${last} is already released`)
  const changed = changelog.replace(/^## .*/m, first =>
    first.endsWith('(unreleased)') ? `${heading} (unreleased)` : `${heading} (unreleased)\n\n${first}`
  )
  return new Map(texts).set('CHANGELOG.md', changed)
}

/** A registry accepts provenance only if the manifest names the repository in which the package was built. */
export function withAddresses(texts: Texts, { repository, image }: Addresses): Texts {
  const result = new Map(texts)
  if (repository !== undefined) {
    const manifest = JSON.parse(texts.get('package.json')!)
    manifest.repository = { type: 'git', url: `git+${repository}.git` }
    result.set('package.json', `${JSON.stringify(manifest, null, 2)}\n`)
    result.set('chart/Chart.yaml', `${texts.get('chart/Chart.yaml')!.replace(/^home: .*\n/m, '')}home: ${repository}\n`)
  }
  if (image !== undefined)
    result.set('chart/values.yaml', replaced(texts, 'chart/values.yaml', /(?<=^image:\s+repository: ).+/m, image))
  return result
}

function replaced(texts: Texts, path: string, pattern: RegExp, value: string): string {
  const text = texts.get(path)!
  if (text.match(pattern) === null) throw new Error(`${path} has nothing that matches ${pattern}`)
  return text.replace(pattern, () => value)
}
