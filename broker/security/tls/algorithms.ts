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

/** Throws ERR_CONFIG. */
export function algorithmsOf(
  properties: Properties
): Pick<SecureContextOptions, 'minVersion' | 'maxVersion' | 'ciphers'> {
  const listed = valueIn(properties, 'ssl.enabled.protocols')
  const enabled = VERSIONS.filter(each => listed.length === 0 || listed.includes(each))
  if (enabled.length === 0 || listed.some(each => ![...VERSIONS, ...RETIRED_VERSIONS].includes(each))) {
    failSetting(`ssl.enabled.protocols=${listed}: expected ${VERSIONS.join(', ')} or both`)
  }
  const suites = valueIn(properties, 'ssl.cipher.suites')
    .filter(each => !each.endsWith('_SCSV'))
    .map(openSslName)
  // Disable a TLS version that has no suite in ssl.cipher.suites. OpenSSL would otherwise use its default suites for
  // that version.
  const usable = enabled.filter(version => suites.length === 0 || suites.some(each => versionOf(each) === version))
  const [minVersion, maxVersion = minVersion] = usable
  if (minVersion === undefined) failSetting(`ssl.cipher.suites contains no suite for ${enabled.join(' or ')}`)
  return { minVersion, maxVersion, ...(suites.length > 0 && { ciphers: suites.join(':') }) }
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
  if (!nodeTls().getCiphers().includes(name.toLowerCase())) failSetting(`ssl.cipher.suites: ${suite} is not available`)
  return name.toUpperCase()
}
