import{a as o}from"./chunk-J66IIXPD.js";import"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{o as letEditorsKill};
