// A certificate's subject as Kafka spells it (Java's X500Principal), put into the spelling of our principals (OpenSSL's).
//
//   Java   1.2.840.113549.1.9.1=#1603614062,STREET=Elm \#4,CN=a\=b
//   ours   emailAddress=a\40b,street=Elm #4,CN=a=b
//
// Both are RFC 2253. Principals keep ours: stored ACLs, owners and receipts name them, and "@" belongs to OIDC providers.
// Promise: pure; what is no subject stays as it is.

import { Buffer } from "node:buffer";
import { decodeUtf8 } from "../bytes/unicode.ts";

/** OpenSSL's names of attributes (X.520, PKCS #9, RFC 1274, RFC 3739, Microsoft), in runs of consecutive OIDs. */
const runs: readonly (readonly [arc: string, first: number, names: string])[] = [
  [
    "2.5.4",
    3,
    `CN SN serialNumber C L ST street O OU title description searchGuide businessCategory postalAddress postalCode
    postOfficeBox physicalDeliveryOfficeName telephoneNumber telexNumber teletexTerminalIdentifier
    facsimileTelephoneNumber x121Address internationaliSDNNumber registeredAddress destinationIndicator
    preferredDeliveryMethod presentationAddress supportedApplicationContext member owner roleOccupant seeAlso
    userPassword userCertificate cACertificate authorityRevocationList certificateRevocationList crossCertificatePair
    name GN initials generationQualifier x500UniqueIdentifier dnQualifier enhancedSearchGuide protocolInformation
    distinguishedName uniqueMember houseIdentifier supportedAlgorithms deltaRevocationList dmdName`,
  ],
  ["2.5.4", 65, "pseudonym"],
  ["2.5.4", 72, "role"],
  [
    "1.2.840.113549.1.9",
    1,
    `emailAddress unstructuredName contentType messageDigest signingTime countersignature challengePassword
    unstructuredAddress extendedCertificateAttributes`,
  ],
  ["1.2.840.113549.1.9", 14, "extReq SMIME-CAPS SMIME"],
  ["1.2.840.113549.1.9", 20, "friendlyName localKeyID"],
  [
    "0.9.2342.19200300.100.1",
    1,
    `UID textEncodedORAddress mail info favouriteDrink roomNumber photo userClass host manager documentIdentifier
    documentTitle documentVersion documentAuthor documentLocation`,
  ],
  [
    "0.9.2342.19200300.100.1",
    20,
    `homeTelephoneNumber secretary otherMailbox lastModifiedTime lastModifiedBy DC aRecord pilotAttributeType27 mXRecord
    nSRecord sOARecord cNAMERecord`,
  ],
  [
    "0.9.2342.19200300.100.1",
    37,
    `associatedDomain associatedName homePostalAddress personalTitle mobileTelephoneNumber pagerTelephoneNumber
    friendlyCountryName`,
  ],
  [
    "0.9.2342.19200300.100.1",
    45,
    `organizationalStatus janetMailbox mailPreferenceOption buildingName dSAQuality singleLevelQuality
    subtreeMinimumQuality subtreeMaximumQuality personalSignature dITRedirect audio documentPublisher`,
  ],
  [
    "1.3.6.1.5.5.7.9",
    1,
    "id-pda-dateOfBirth id-pda-placeOfBirth id-pda-gender id-pda-countryOfCitizenship id-pda-countryOfResidence",
  ],
  ["1.3.6.1.4.1.311.20.2", 2, "msSmartcardLogin msUPN"],
];
const attributeNames: ReadonlyMap<string, string> = new Map([
  ["STREET", "street"],
  ...runs.flatMap(([arc, first, names]) =>
    names.split(/\s+/).map((name, i) => [`${arc}.${first + i}`, name] as const),
  ),
]);

const attribute = /([\w.-]+)=((?:\\.|[^\\,+])*)([,+]|$)/gsy;
const tags = { utf8String: 12, universalString: 28, bmpString: 30 } as const;

/** Whether the name may as well be of an OIDC provider's user, "NAME@PROVIDER". What it is given is no certificate's. */
export const mayBeOfProvider = (name: string): boolean => /@[\w-]+$/.test(name);

/** `name`: a principal without "User:". */
export function respellSubject(name: string): string {
  let subject = "";
  for (const [, type, value, separator] of attributesOf(name)) {
    const text = value.startsWith("#") ? decodeValue(value) : unescapeValue(value);
    if (text === null) return name;
    subject += `${attributeNames.get(type) ?? type}=${escapeValue(text)}${separator}`;
  }
  return subject || name;
}

/** Principals that Java may have garbled: it reads a T61String or a BMPString as UTF-8, so that "Müller" and "Möller" both
 *  become "M\uFFFDller". That cannot be undone, so a caller's name is garbled too, and what is found must only deny. */
export class GarbledSubjects {
  /** Each up to each of its attributes, which spares trying all combinations of their string types. */
  readonly #starts = new Set<string>();

  add(principal: string): void {
    let start = "User:";
    for (const [part] of attributesOf(principal.slice(start.length)))
      this.#starts.add((start += part));
  }

  /** Those that may stand for this one. */
  of(principal: string): readonly string[] {
    if (this.#starts.size === 0 || !/\P{ASCII}/u.test(principal)) return [];
    let found = ["User:"];
    for (const [, type, value, separator] of attributesOf(principal.slice("User:".length))) {
      if (found.length === 0) break;
      const parts = readingsOf(value).map((reading) => `${type}=${reading}${separator}`);
      found = found
        .flatMap((start) => parts.map((part) => start + part))
        .filter((start) => this.#starts.has(start));
    }
    return found;
  }
}

/** None for what is no subject. */
function attributesOf(name: string): readonly RegExpExecArray[] {
  const parts = name.includes("=") ? [...name.matchAll(attribute)] : [];
  return parts.at(-1)?.[3] === "" ? parts : [];
}

/** What Java makes of a value, whichever string type holds it. Both in our spelling. */
function readingsOf(value: string): readonly string[] {
  const text = unescapeValue(value) ?? value;
  const wide = Buffer.from(text, "utf16le").swap16().toString("latin1");
  const garbled = (/[\u0100-\uFFFF]/.test(text) ? [wide] : [wide, text])
    // Java replaces an encoded surrogate once, not byte by byte.
    .map((bytes) => bytes.replaceAll(/\xED[\xA0-\xBF][\x80-\xBF]?/g, "\xFF"))
    .map((bytes) => escapeValue(Buffer.from(bytes, "latin1").toString()));
  return [...new Set([value, ...garbled])];
}

/** Of "#" and a string's DER in hexadecimal; null: it is none. */
function decodeValue(value: string): string | null {
  if (!/^#(?:[\da-f]{2}){2,}$/i.test(value)) return null;
  const der = Buffer.from(value.slice(1), "hex");
  const [tag, length] = der;
  const content = der.subarray(length < 0x80 ? 2 : 2 + length - 0x80);
  if (tag === tags.utf8String) return content.toString();
  const width = tag === tags.universalString ? 4 : tag === tags.bmpString ? 2 : 1;
  if (content.length % width !== 0) return null;
  const points = Array.from({ length: content.length / width }, (_, i) =>
    content.readUIntBE(i * width, width),
  );
  return points.every((point) => point <= 0x10_ff_ff) ? String.fromCodePoint(...points) : null;
}

/** null: a bad escape, or no UTF-8. The openssl command writes each byte beyond ASCII by its number. */
function unescapeValue(value: string): string | null {
  if (!/^(?:\\[\dA-F]{2}|\\\W|[^\\])*$/.test(value)) return null;
  const bytes = Buffer.from(value)
    .toString("latin1")
    .replaceAll(/\\(\w\w|\W)/g, (_, escaped: string) =>
      escaped.length === 1 ? escaped : String.fromCodePoint(Number.parseInt(escaped, 16)),
    );
  const text = decodeUtf8(Buffer.from(bytes, "latin1"));
  if (text === null) return null;
  // Java reads a BMPString as UTF-8, so that a zero comes before each letter.
  return /^(?:\0[ -~])+$/.test(text) ? text.replaceAll("\0", "") : text;
}

function escapeValue(text: string): string {
  return text
    .replaceAll(/[,+"\\<>;]|^[# ]| $/g, "\\$&")
    .replaceAll(
      /@|[^ -~\P{ASCII}]/gu,
      (char) => `\\${Buffer.from(char).toString("hex").toUpperCase()}`,
    );
}
