import"./chunk-5G5HPH4Y.js";
