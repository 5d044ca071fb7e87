// An npm registry on loopback. It stores moldau's packages itself, and only downloads the others from this machine's registry.
import { join } from 'node:path'
import { end, launch } from '../../../scripts/kafka/process.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort } from '../../harness/ports.ts'
import { FOR_DOWNLOADS } from '../frame/cache.ts'
import { until } from '../frame/suite.ts'
import { installed, succeed } from '../mended/tools.ts'

const VERDACCIO = 'verdaccio@6.10.4'

export interface Registry {
  readonly url: string
  /** With these variables, npm knows no other registry, and has neither the user's cache nor the user's tokens. */
  readonly env: Record<string, string>
  stop(): void
}

export async function startRegistry(scratch: string): Promise<Registry> {
  const program = join(await installed('verdaccio', VERDACCIO), 'verdaccio/bin/verdaccio')
  const upstream = (await succeed(scratch, 'npm', ['config', 'get', 'registry'])).trim()
  const address = `127.0.0.1:${await freePort()}`
  const url = `http://${address}/`
  const config = {
    storage: './storage',
    max_body_size: '20mb',
    web: { enable: false },
    uplinks: { upstream: { url: upstream, timeout: '2m' } },
    packages: { 'moldau*': { access: '$all', publish: '$all' }, '**': { access: '$all', proxy: 'upstream' } },
    log: { type: 'stdout', level: 'warn' }
  }
  // npm refuses to publish without a token, although this registry asks for none.
  const folder = temporaryDirectory({ 'config.yaml': JSON.stringify(config), npmrc: `//${address}/:_authToken=none\n` })
  const args = [program, '--config', join(folder, 'config.yaml'), '--listen', address]
  const child = launch(process.execPath, args, { env: FOR_DOWNLOADS, output: join(scratch, 'registry.log') })
  await until('the registry responds', 60_000, () => fetch(`${url}-/ping`).catch(() => undefined))
  const env = {
    npm_config_registry: url,
    npm_config_userconfig: join(folder, 'npmrc'),
    npm_config_cache: join(folder, 'cache'),
    npm_config_audit: 'false',
    npm_config_provenance: 'false',
    npm_config_update_notifier: 'false',
    npm_config_yes: 'true'
  }
  return { url, env, stop: () => end(child) }
}
