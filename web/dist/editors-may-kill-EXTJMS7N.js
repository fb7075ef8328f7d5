import{a as o}from"./chunk-TDGA54K5.js";import"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{o as letEditorsKill};
