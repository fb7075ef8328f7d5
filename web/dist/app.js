import"./chunk-B4UYCKWL.js";
