// Translates Java's names of TLS versions and cipher suites into the options of OpenSSL.

import { failSetting, type Properties, valueIn } from '../../config/security-properties.ts'
import { nodeTls, type SecureContextOptions } from '../../net/tls.ts'

type Version = 'TLSv1.2' | 'TLSv1.3'

const VERSIONS: readonly Version[] = ['TLSv1.2', 'TLSv1.3']
/**
 * Obsolete TLS versions that still appear in old settings files. These versions are accepted in the setting but never
 * enabled, as in Java.
 */
const RETIRED_VERSIONS = ['SSLv2Hello', 'SSLv3', 'TLSv1', 'TLSv1.1']
/** Suites with forward secrecy, a certificate and a current cipher. */
const SOUND_SUITE = /^(EC)?DHE-(RSA|ECDSA)-(AES\d+|CHACHA20)-[A-Z\d-]+$/

/** Throws ERR_CONFIG. */
export function algorithmsOf(
  properties: Properties
): Pick<SecureContextOptions, 'minVersion' | 'maxVersion' | 'ciphers'> {
  const listed = valueIn(properties, 'ssl.enabled.protocols')
  const enabled = VERSIONS.filter(each => listed.length === 0 || listed.includes(each))
  if (enabled.length === 0 || listed.some(each => ![...VERSIONS, ...RETIRED_VERSIONS].includes(each))) {
    failSetting(`ssl.enabled.protocols=${listed}: expected ${VERSIONS.join(', ')} or both`)
  }
  const wanted = listedSuites(properties)
  const suites = wanted.map(openSslName).filter(isAvailable)
  if (suites.length === 0 && wanted.length > 0) failSetting(`ssl.cipher.suites: ${notAvailable(wanted)}`)
  // Disable a TLS version that has no suite in ssl.cipher.suites. OpenSSL would otherwise use its default suites for
  // that version.
  const usable = enabled.filter(version => suites.length === 0 || suites.some(each => versionOf(each) === version))
  const [minVersion, maxVersion = minVersion] = usable
  if (minVersion === undefined) failSetting(`ssl.cipher.suites contains no suite for ${enabled.join(' or ')}`)
  return { minVersion, maxVersion, ...(suites.length > 0 && { ciphers: suites.join(':') }) }
}

/** Returns a warning if some listed suites are left out, or null. Leaving out a suite admits no further client. */
export function suitesWarning(properties: Properties): string | null {
  const missing = listedSuites(properties).filter(each => !isAvailable(openSslName(each)))
  return missing.length === 0 ? null : `ssl.cipher.suites: ${notAvailable(missing)}; the other suites are used`
}

function listedSuites(properties: Properties): string[] {
  return valueIn(properties, 'ssl.cipher.suites').filter(each => !each.endsWith('_SCSV'))
}

function notAvailable(suites: readonly string[]): string {
  return `${suites.join(', ')} ${suites.length === 1 ? 'is' : 'are'} not available`
}

/** Node lists only the suites that it enables by default. OpenSSL has more, and is asked for the sound ones. */
function isAvailable(name: string): boolean {
  if (nodeTls().getCiphers().includes(name.toLowerCase())) return true
  if (!SOUND_SUITE.test(name)) return false
  try {
    nodeTls().createSecureContext({ ciphers: name })
    return true
  } catch {
    return false
  }
}

function versionOf(suite: string): Version {
  return suite.startsWith('TLS_') ? 'TLSv1.3' : 'TLSv1.2'
}

/** TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 becomes ECDHE-RSA-AES128-GCM-SHA256. Suites of TLS 1.3 keep their names. */
function openSslName(suite: string): string {
  const name = !suite.includes('_WITH_')
    ? suite
    : suite
        .replace(/^TLS_(RSA_)?|WITH_|CBC_|(?<=POLY1305)_SHA256/g, '')
        .replace(/AES_(?=\d)/, 'AES')
        .replaceAll('_', '-')
  return name.toUpperCase()
}
