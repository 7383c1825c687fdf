import java.io.*;
import java.nio.file.*;
import java.security.*;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.*;

/** Writes key stores with Java's own code. Each input line is "FILE TYPE PASSWORD ENTRY...". An entry is the file of a trusted
 * certificate, or "ALGORITHM,KEY_PASSWORD,FILE" for a PEM file with a key and its chain. */
public class Stores {
    static Certificate[] certificates(String pem) throws Exception {
        var bytes = new ByteArrayInputStream(pem.substring(pem.indexOf("-----BEGIN CERT")).getBytes());
        return CertificateFactory.getInstance("X.509").generateCertificates(bytes).toArray(new Certificate[0]);
    }

    public static void main(String[] args) throws Exception {
        for (String line : new String(System.in.readAllBytes()).split("\n")) {
            String[] words = line.split(" ");
            KeyStore store = KeyStore.getInstance(words[1]);
            store.load(null, null);
            for (int i = 3; i < words.length; i++) {
                String[] entry = words[i].split(",");
                String pem = Files.readString(Path.of(entry[entry.length - 1]));
                if (entry.length == 1) {
                    store.setCertificateEntry("ca" + i, certificates(pem)[0]);
                } else {
                    var der = new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.split("-----")[2]));
                    store.setKeyEntry("key" + i, KeyFactory.getInstance(entry[0]).generatePrivate(der), entry[1].toCharArray(), certificates(pem));
                }
            }
            try (var out = new FileOutputStream(words[0])) {
                store.store(out, words[2].toCharArray());
            }
        }
    }
}
