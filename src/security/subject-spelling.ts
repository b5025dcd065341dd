// A certificate's subject as Kafka spells it (Java's X500Principal), put into the spelling of our principals (OpenSSL's).
//
//   Java   1.2.840.113549.1.9.1=#1603614062,STREET=Elm \#4,CN=a\=b
//   ours   emailAddress=a\40b,street=Elm #4,CN=a=b
//
// Both are RFC 2253. Principals keep ours: stored ACLs, owners and receipts name them, and "@" belongs to OIDC providers.
// Promise: pure; what is no subject stays as it is.

import { Buffer } from "node:buffer";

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
  if (!name.includes("=")) return name;
  const parts = [...name.matchAll(attribute)];
  if (parts.at(-1)?.[3] !== "") return name;
  let subject = "";
  for (const [, type, value, separator] of parts) {
    const text = value.startsWith("#") ? decodeValue(value) : unescapeValue(value);
    if (text === null) return name;
    subject += `${attributeNames.get(type) ?? type}=${escapeValue(text)}${separator}`;
  }
  return subject;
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

/** null: it has a byte beyond ASCII by its number, which neither spelling does. */
function unescapeValue(value: string): string | null {
  if (!/^(?:\\[0-7][\dA-F]|\\\W|[^\\])*$/.test(value)) return null;
  const text = value.replaceAll(/\\(\w\w|\W)/g, (_, escaped: string) =>
    escaped.length === 1 ? escaped : String.fromCodePoint(Number.parseInt(escaped, 16)),
  );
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
