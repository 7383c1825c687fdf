import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.avro.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

/** Apache Avro's responses to lines of JSON. Each has "schema", and "old" to compare, "seed" to generate records, or "decode". */
public class Reference {
    static byte[] bytes(Random random, int size) {
        byte[] bytes = new byte[size];
        random.nextBytes(bytes);
        return bytes;
    }

    static String text(Random random) {
        String[] texts = {"", "a", "two words", "\"\\\n", "\u00e9\u20ac\ud83d\ude00", "x".repeat(200)};
        return texts[random.nextInt(texts.length)];
    }

    /** A recursive type is in an array, so it ends when those are empty. */
    static Object generate(Schema schema, Random random, int depth) {
        int count = depth > 4 ? 0 : random.nextInt(4);
        return switch (schema.getType()) {
            case NULL -> null;
            case BOOLEAN -> random.nextBoolean();
            case INT -> random.nextInt() >> random.nextInt(32);
            case LONG -> random.nextLong() >> random.nextInt(64);
            case FLOAT -> count == 1 ? Float.NEGATIVE_INFINITY : (random.nextInt(200000) - 100000) / 100f;
            case DOUBLE -> count == 1 ? Double.NaN : Double.longBitsToDouble(random.nextLong());
            case STRING -> text(random);
            case BYTES -> ByteBuffer.wrap(bytes(random, count));
            case FIXED -> new GenericData.Fixed(schema, bytes(random, schema.getFixedSize()));
            case ENUM -> new GenericData.EnumSymbol(schema, schema.getEnumSymbols().get(random.nextInt(schema.getEnumSymbols().size())));
            case UNION -> generate(schema.getTypes().get(random.nextInt(schema.getTypes().size())), random, depth);
            case ARRAY -> {
                List<Object> items = new ArrayList<>();
                while (count-- > 0) items.add(generate(schema.getElementType(), random, depth + 1));
                yield items;
            }
            case MAP -> {
                Map<String, Object> entries = new HashMap<>();
                while (count-- > 0) entries.put(text(random), generate(schema.getValueType(), random, depth + 1));
                yield entries;
            }
            case RECORD -> {
                GenericData.Record fields = new GenericData.Record(schema);
                for (Schema.Field field : schema.getFields()) fields.put(field.pos(), generate(field.schema(), random, depth + 1));
                yield fields;
            }
        };
    }

    /** Prints a fixed like bytes, instead of as a list of numbers. */
    static final GenericData PRINTER = new GenericData() {
        @Override
        protected void toString(Object datum, StringBuilder to, IdentityHashMap<Object, Object> seen) {
            super.toString(datum instanceof GenericFixed fixed ? ByteBuffer.wrap(fixed.bytes()) : datum, to, seen);
        }
    };

    static Object respond(JsonNode request) throws IOException {
        Schema schema = new Schema.Parser().parse(request.get("schema").asText());
        if (request.has("old")) {
            Schema old = new Schema.Parser().parse(request.get("old").asText());
            var result = SchemaCompatibility.checkReaderWriterCompatibility(schema, old);
            return Map.of("compatible", result.getType() == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE);
        }
        List<byte[]> records = new ArrayList<>();
        List<String> values = new ArrayList<>();
        Random random = new Random(request.path("seed").asLong());
        for (int i = 0; request.has("seed") && i < 4; i++) {
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            EncoderFactory factory = new EncoderFactory().configureBlockSize(64);
            Encoder encoder = i == 0 ? factory.blockingBinaryEncoder(out, null) : factory.binaryEncoder(out, null);
            new GenericDatumWriter<>(schema).write(generate(schema, random, 0), encoder);
            encoder.flush();
            records.add(out.toByteArray());
        }
        for (JsonNode given : request.path("decode")) records.add(given.binaryValue());
        GenericData.get().setFastReaderEnabled(false);
        for (byte[] bytes : records) {
            BinaryDecoder decoder = DecoderFactory.get().binaryDecoder(bytes, null);
            values.add(PRINTER.toString(new GenericDatumReader<>(schema).read(null, decoder)));
            if (!decoder.isEnd()) throw new IOException("bytes after the record");
        }
        return Map.of("canonical", schema.toString(), "records", records, "values", values);
    }

    public static void main(String[] arguments) throws IOException {
        ObjectMapper json = new ObjectMapper();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        try (OutputStream out = new BufferedOutputStream(System.out)) {
            for (String line; (line = in.readLine()) != null; out.write('\n')) {
                try {
                    out.write(json.writeValueAsBytes(respond(json.readTree(line))));
                } catch (RuntimeException e) {
                    out.write(json.writeValueAsBytes(Map.of("error", e.toString())));
                }
            }
        }
    }
}
