import"./chunk-LC3H2VA3.js";
