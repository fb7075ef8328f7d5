import{a as o}from"./chunk-WFN2XZU7.js";import"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{o as letEditorsKill};
