// `npm run release`: sets the version, packs both packages and the chart, and publishes the packages if asked to.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { checkTools, OUTPUT, packAll, publishPackages } from './release/artifacts.ts'
import {
  asReleased,
  isVersion,
  type Texts,
  VERSIONED_FILES,
  withAddresses,
  withNewSection,
  withVersion
} from './release/version.ts'

const USAGE = `npm run release -- VERSION [options]
Sets the version in this clone, and writes both packages and the chart to ${OUTPUT}. It needs helm.
VERSION is like 1.2.3, or 1.2.3-rc.1 for a prerelease. It may begin with a v, as a tag does.
  --repository URL   the repository's address, for the manifests and the chart
  --image NAME       the image that the chart uses, with its registry and without a tag
  --publish URL      also publish the packages to this npm registry; a prerelease gets the tag "next"
  --next             only set the version, and start its section in the changelog`

const OPTIONS = {
  repository: { type: 'string' },
  image: { type: 'string' },
  publish: { type: 'string' },
  next: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' }
} as const

function readTexts(): Texts {
  const pages = readdirSync('docs', { recursive: true, encoding: 'utf8' }).filter(path => path.endsWith('.md'))
  const paths = [...VERSIONED_FILES, ...pages.map(page => `docs/${page}`)]
  return new Map(paths.map(path => [path, readFileSync(path, 'utf8')]))
}

function writeChanges(before: Texts, after: Texts): void {
  for (const [path, text] of after) {
    if (text === before.get(path)) continue
    writeFileSync(path, text)
    console.log(`changed ${path}`)
  }
}

function main(): void {
  const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true })
  if (values.help) {
    console.log(USAGE)
    return
  }
  const version = positionals.join(' ').replace(/^v/, '')
  if (!isVersion(version)) throw new Error(`"${version}" is not a version\n\n${USAGE}`)
  for (const name of ['repository', 'publish'] as const) {
    const url = values[name]
    if (url !== undefined && !/^https?:\/\/[\w.:/@~%-]+$/.test(url)) throw new Error(`--${name} needs an HTTP URL`)
  }
  if (values.image !== undefined && !/^[a-z\d][a-z\d.-]*(:\d+)?(\/[a-z\d._-]+)+$/.test(values.image))
    throw new Error('--image needs a name such as REGISTRY/OWNER/moldau, in lower case and without a tag')
  if (values.next && Object.keys(values).length > 1) throw new Error('--next takes no other option')

  process.chdir(resolve(import.meta.dirname, '..'))
  const texts = readTexts()
  const versioned = withVersion(texts, version)
  if (values.next) {
    writeChanges(texts, withNewSection(versioned, version))
    return
  }
  checkTools()
  writeChanges(texts, withAddresses(asReleased(versioned, version), values))
  for (const file of packAll(version)) console.log(`packed ${file}`)
  if (values.publish !== undefined) publishPackages(version, values.publish)
}

try {
  main()
} catch (error) {
  console.error(`release: ${(error as Error).message}`)
  process.exitCode = 1
}
