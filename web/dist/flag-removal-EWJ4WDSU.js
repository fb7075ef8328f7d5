import{t as o}from"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{o as removeFlags};
