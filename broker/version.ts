/** The version of this program. A test checks that this version equals the version in package.json. Reading
 *  package.json here would cost time at each start. */
export const VERSION = '0.9.0'
