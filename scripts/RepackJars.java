// A step of build-archive.sh. Rewrites jars without native libraries and without compression. The
// archive's compression then spans many classes, which makes them a quarter smaller.
//
// Arguments: the directory for Netty's native libraries, their architecture, and the jars.

void main(String[] args) throws IOException {
    for (String jar : List.of(args).subList(2, args.length)) {
        Path repacked = Path.of(jar + ".tmp");
        try (var in = new ZipFile(jar);
                var out = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(repacked)))) {
            out.setMethod(ZipOutputStream.STORED);
            for (ZipEntry entry : in.stream().toList()) {
                String name = entry.getName().substring(entry.getName().lastIndexOf('/') + 1);
                if (name.matches(".*netty.*_" + args[1] + "\\.so")) {
                    Files.copy(in.getInputStream(entry), Path.of(args[0], name));
                } else if (!name.matches(".*\\.(so|jnilib|dll)")) {
                    ZipEntry stored = new ZipEntry(entry.getName());
                    stored.setTime(entry.getTime());
                    stored.setSize(entry.getSize());
                    stored.setCrc(entry.getCrc());
                    out.putNextEntry(stored);
                    in.getInputStream(entry).transferTo(out);
                }
            }
        }
        Files.move(repacked, Path.of(jar), StandardCopyOption.REPLACE_EXISTING);
    }
}
