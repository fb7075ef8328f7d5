import{a as o}from"./chunk-5FMMQXGK.js";import"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{o as letEditorsKill};
