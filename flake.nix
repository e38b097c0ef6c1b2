{
  description = "FlareDB: development shell with the JDK and Maven";

  inputs.nixpkgs.url = "github:NixOS/nixpkgs/nixos-unstable";

  outputs =
    { self, nixpkgs }:
    let
      systems = [
        "x86_64-linux"
        "aarch64-linux"
        "aarch64-darwin"
      ];
      forAllSystems =
        shell: nixpkgs.lib.genAttrs systems (system: shell nixpkgs.legacyPackages.${system});
    in
    {
      # nix develop
      devShells = forAllSystems (pkgs: {
        default = pkgs.mkShell {
          packages = [
            pkgs.temurin-bin-25
            pkgs.maven
          ];
          JAVA_HOME = pkgs.temurin-bin-25;
          FLAREDB_JAVA_HOME = pkgs.temurin-bin-25;
        };
      });
    };
}
